package redistest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// NewReplica starts a replica that ends with the test, and waits until the master streams its writes to it. The replica
// starts with the master's current ACL users.
func (s *Server) NewReplica(t testing.TB, opts Options) *Server {
	t.Helper()
	opts.master = s
	replica, ctx := New(t, opts), t.Context()
	client, master := replica.Client(), s.Client()
	defer client.Close()
	defer master.Close()
	if opts.Cluster {
		testkit.Must(t, client.Do(ctx, "cluster", "meet", s.host.IP(), s.port, s.busPort).Err())
		testkit.Must(t, replica.currentProcess().Await(ctx, func() error {
			return client.ClusterReplicate(ctx, master.ClusterMyID(ctx).Val()).Err()
		}))
	} else {
		testkit.Must(t, client.Do(ctx, "replicaof", s.host.IP(), s.port).Err())
	}
	testkit.Must(t, errors.Join(replica.awaitReplication(ctx, "master_link_status:up"), s.awaitReplicas(ctx)))
	return replica
}

// awaitReplicas waits until the connected replicas have all earlier writes. After a diskless sync, a master sends
// nothing for up to a second, although the link is up.
func (s *Server) awaitReplicas(ctx context.Context) error {
	client := s.Client()
	defer client.Close()
	return s.currentProcess().Await(ctx, func() error {
		count := strings.Count(client.Info(ctx, "replication").Val(), ",state=")
		pipe := client.Pipeline() // WAIT covers the writes before its own connection's last write
		pipe.Publish(ctx, "replicated", "")
		wait := pipe.Do(ctx, "wait", count, 1000)
		_, _ = pipe.Exec(ctx) // wait has the error
		if n, err := wait.Int(); n < count || err != nil {
			return fmt.Errorf("some of %d replicas lag: %s", count, wait)
		}
		return nil
	})
}

func (s *Server) awaitReplication(ctx context.Context, line string) error {
	client := s.Client()
	defer client.Close()
	return s.currentProcess().Await(ctx, func() error {
		if info, err := client.Info(ctx, "replication").Result(); !strings.Contains(info, line) {
			return errors.Join(err, fmt.Errorf("INFO does not say %s", line))
		}
		return nil
	})
}

// Promote makes a replica in a cluster the master. The old master first stops accepting writes, and replicates all
// earlier writes.
func (s *Server) Promote(ctx context.Context) error {
	client := s.Client()
	defer client.Close()
	if err := s.awaitReplication(ctx, "master_link_status:up"); err != nil {
		return err
	}
	// The server abandons a failover after five seconds, and each new request restarts the failover.
	lastRequest := time.Time{}
	return s.currentProcess().Await(ctx, func() error {
		if strings.Contains(client.Info(ctx, "replication").Val(), "role:master") {
			return nil
		}
		var err error
		if time.Since(lastRequest) > 6*time.Second {
			lastRequest, err = time.Now(), client.ClusterFailover(ctx).Err()
		}
		return errors.Join(err, errors.New("it is still a replica"))
	})
}
