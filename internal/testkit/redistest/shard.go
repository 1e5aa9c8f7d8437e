package redistest

import (
	"errors"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
)

// NewMaster adds a master without slots to the cluster, until the test ends. The new master starts with the current ACL
// users of s.
func (s *Server) NewMaster(t testing.TB) *Server {
	t.Helper()
	return s.newMaster(t, s.host)
}

func (s *Server) newMaster(t testing.TB, host *testnet.Host) *Server {
	t.Helper()
	newMaster, ctx := New(t, Options{Cluster: true, Host: host, master: s}), t.Context()
	firstClient, client := s.Client(), newMaster.Client()
	defer firstClient.Close()
	defer client.Close()
	testkit.Must(t, client.Do(ctx, "cluster", "meet", s.host.IP(), s.port, s.busPort).Err())
	testkit.Must(t, newMaster.currentProcess().Await(ctx, func() error {
		if !strings.Contains(client.ClusterInfo(ctx).Val(), "cluster_state:ok") ||
			!strings.Contains(firstClient.ClusterNodes(ctx).Val(), client.ClusterMyID(ctx).Val()) {
			return errors.New("the masters do not know each other")
		}
		return nil
	}))
	return newMaster
}

// MoveSlot moves the slot of a key to another master, one key at a time, as a resharding does. It calls afterKey after
// each key.
func (s *Server) MoveSlot(t testing.TB, key string, to *Server, afterKey func()) {
	t.Helper()
	ctx, source, target := t.Context(), s.Client(), to.Client()
	defer source.Close()
	defer target.Close()
	slot, targetID := int(source.ClusterKeySlot(ctx, key).Val()), target.ClusterMyID(ctx).Val()
	testkit.Must(t, target.Do(ctx, "cluster", "setslot", slot, "importing", source.ClusterMyID(ctx).Val()).Err())
	testkit.Must(t, source.Do(ctx, "cluster", "setslot", slot, "migrating", targetID).Err())
	for _, key := range source.ClusterGetKeysInSlot(ctx, slot, 100).Val() {
		testkit.Must(t, source.Do(ctx, "migrate", to.host.IP(), to.port, key, 0, 60_000, "auth", to.password).Err())
		afterKey()
	}
	testkit.Must(t, target.Do(ctx, "cluster", "setslot", slot, "node", targetID).Err())
	testkit.Must(t, source.Do(ctx, "cluster", "setslot", slot, "node", targetID).Err())
}
