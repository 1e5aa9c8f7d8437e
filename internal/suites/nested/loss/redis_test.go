package loss_test

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redistransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

var redisBroker = broker{
	name:     redistopology.Name,
	variants: []variant{{name: "stream"}},
	refusals: []refusal{refuseSome, refuseMissing},
	start:    func(*testing.T) func(*topic) driver { return newRedis },
}

type redisDriver struct {
	tp     *topic
	server *miniredis.Miniredis
	proxy  *tcpproxy.Proxy
	conn   *redisapi.Conn
	// dispatcher outlasts the server's Close, which a script in flight can meet.
	dispatcher *server.Server
	// scripts has the source of each script by its digest. refusing has the streams that refuse some entries.
	scripts, refusing sync.Map
}

// startRedis returns a driver that has only its server.
func startRedis(t *testing.T) *redisDriver {
	d := &redisDriver{server: miniredis.RunT(t)}
	d.dispatcher = d.server.Server()
	d.dispatcher.SetPreHook(d.intercept)
	return d
}

func newRedis(tp *topic) driver {
	d := startRedis(tp.t)
	d.tp = tp
	d.proxy = tcpproxy.New(tp.t, d.server.Addr(), nil)
	var err error
	d.conn, err = redisapi.Dial(tp.t.Context(), redisapi.Config{URL: "redis://" + d.server.Addr()})
	testkit.Must(tp.t, err)
	tp.t.Cleanup(func() { _ = d.conn.Close() })
	for _, q := range []topology.ManifestQueue{tp.work, tp.dead, tp.parked} {
		// Unlike Redis, miniredis does not complete the id "0".
		testkit.Must(tp.t, d.conn.XGroupCreateMkStream(tp.t.Context(), q.Redis.Stream, q.Redis.Group, "0-0").Err())
	}
	return d
}

// luaPrelude replaces redis.acl_check_cmd, which miniredis lacks.
const luaPrelude = "local function isAllowed() return true end "

var shebang = regexp.MustCompile(`^#!.*`)

// intercept adapts HELLO, ids and scripts to miniredis, and refuses entries. It also sees the commands that
// scripts call. It reports whether it has answered.
func (d *redisDriver) intercept(peer *server.Peer, command string, args ...string) bool {
	switch command {
	case "HELLO":
		if len(args) > 0 {
			return false
		}
		peer.WriteMapLen(0)
		return true
	case "EVAL":
		if strings.HasPrefix(args[0], luaPrelude) {
			return false
		}
		d.scripts.Store(goredis.NewScript(args[0]).Hash(), args[0])
		source := strings.ReplaceAll(shebang.ReplaceAllString(args[0], ""), "redis.acl_check_cmd", "isAllowed")
		d.dispatcher.Dispatch(peer, append([]string{command, luaPrelude + source}, args[1:]...))
		return true
	case "EVALSHA":
		source, isKnown := d.scripts.Load(args[0])
		return isKnown && d.intercept(peer, "EVAL", append([]string{source.(string)}, args[1:]...)...)
	case "XGROUP":
		// Unlike Redis, miniredis does not complete the id "0".
		if strings.EqualFold(args[0], "CREATE") && args[3] == "0" {
			args[3] = "0-0"
		}
	case "XPENDING":
		// The client takes this range from XINFO STREAM, where miniredis reports no ids.
		if len(args) > 3 && args[3] == "" {
			args[2], args[3] = "0-0", "0-0"
		} else if len(args) > 3 && args[2] == "" {
			args[2] = "-"
		}
	case "XADD":
		_, refuses := d.refusing.Load(args[0])
		isMarked := func(field string) bool { return strings.Contains(field, " "+refusedMark+" ") }
		if refuses && slices.ContainsFunc(args, isMarked) {
			peer.WriteError("ERR the entry is refused")
			return true
		}
	}
	return false
}

func (d *redisDriver) config() redis.Config {
	return redis.Config{
		Manifest: d.tp.manifest, Consumer: d.tp.config, Publisher: d.tp.publisherConfig,
		URL: "redis://" + d.proxy.Address(),
	}
}

// directConfig is for clients that disconnect does not affect.
func (d *redisDriver) directConfig() redis.Config {
	cfg := d.config()
	cfg.URL = "redis://" + d.server.Addr()
	return cfg
}

func (d *redisDriver) environment() map[string]string {
	return map[string]string{"REDELIVER_REDIS_URL": d.directConfig().URL}
}

func (d *redisDriver) open(handler redeliver.Handler) (runner, error) {
	cfg := d.config()
	cfg.Handler = handler
	return redis.Open(d.tp.t.Context(), cfg)
}

func (d *redisDriver) openDead(handler redeliver.DeadHandler) (runner, error) {
	return redis.HandleDead(d.tp.t.Context(), d.config(), handler)
}

func (d *redisDriver) openPublisher() (redeliver.Publisher, error) {
	return redis.OpenPublisher(d.tp.t.Context(), d.directConfig())
}

func (d *redisDriver) replay(o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	return redis.Replay(d.tp.t.Context(), d.config(), o)
}

func (d *redisDriver) purge(body string) (transfer.Report, error) {
	q := redistransfer.Open(d.conn, d.tp.contract, d.tp.dead)
	return discard(d.tp, q, body, func(e *redistransfer.Entry) string {
		return e.Fields[slices.Index(e.Fields, d.tp.dead.Redis.BodyField)+1]
	})
}

func (d *redisDriver) deleteQueue(q topology.ManifestQueue) (planErr, applyErr error) {
	from := *q.Redis
	from.Existing = false
	change := redisadmin.Change{From: &from, FailureQueue: q.Name != d.tp.work.Name}
	report, err := redisadmin.Check(d.tp.t.Context(), d.conn, change)
	testkit.Must(d.tp.t, err)
	return objection(report.Consequences), redisadmin.Write(d.tp.t.Context(), d.conn, change)
}

// stored returns the entries that are pending in the group, or that it has not read.
func (d *redisDriver) stored(q topology.ManifestQueue) (bodies []string) {
	ctx, stream := d.tp.t.Context(), q.Redis.Stream
	key, err := d.conn.Inspect(ctx, stream)
	testkit.Must(d.tp.t, err)
	group, _ := key.Group(q.Redis.Group)
	pending, err := d.conn.XPendingExt(ctx, &goredis.XPendingExtArgs{
		Stream: stream, Group: q.Redis.Group, Start: "-", End: "+", Count: 100,
	}).Result()
	testkit.Must(d.tp.t, err)
	entries, err := d.conn.XRange(ctx, stream, "-", "+").Result()
	testkit.Must(d.tp.t, err)
	for _, e := range entries {
		isPending := slices.ContainsFunc(pending, func(p goredis.XPendingExt) bool { return p.ID == e.ID })
		if isPending || redisapi.CompareIDs(e.ID, group.LastDeliveredID) > 0 {
			body, _ := e.Values[q.Redis.BodyField].(string)
			bodies = append(bodies, body)
		}
	}
	return bodies
}

func (d *redisDriver) refuse(q topology.ManifestQueue, how refusal) {
	if how == refuseMissing {
		d.server.Del(q.Redis.Stream)
	} else {
		d.refusing.Store(q.Redis.Stream, true)
	}
}

func (d *redisDriver) disconnect() { d.proxy.Cut() }
