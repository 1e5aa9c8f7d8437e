package redis_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

func wantBindError(t *testing.T, err, kind error, text string) {
	t.Helper()
	if _, is := errors.AsType[*redeliver.BindError](err); !is || !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v and %q", err, kind, text)
	}
}

// open opens a consumer and closes it.
func (o *topic) open(cfg redis.Config) error {
	cfg.Handler = always(redeliver.Ack())
	c, err := redis.Open(o.t.Context(), cfg)
	if err != nil {
		if strings.Contains(err.Error(), o.server.Password()) {
			o.t.Errorf("the error has the password: %v", err)
		}
		return err
	}
	return c.Close()
}

func TestBindErrors(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		cfg := o.config(topology.AccessConsumer)
		for _, c := range []struct {
			harm []any
			kind error
			text string
		}{
			{[]any{"del", work}, redeliver.ErrQueueNotFound, `no key "orders"`},
			{[]any{"del", dlq}, redeliver.ErrQueueNotFound, `no key "{orders}-dlq"`},
			{[]any{"xgroup", "destroy", work, group}, redeliver.ErrQueueNotFound, `no consumer group "redeliver"`},
			{[]any{"set", work, "text"}, redeliver.ErrRefused, "is a string"},
			{[]any{"set", dlq, "text"}, redeliver.ErrRefused, "is a string"},
		} {
			o.do(c.harm...)
			wantBindError(t, o.open(cfg), c.kind, c.text)
			wantBindError(t, o.open(cfg), c.kind, c.text) // the first attempt has created nothing
			o.do("del", work, dlq)
			o.server.Provision(t, o.spec)
		}
		cfg.URL = strings.Replace(cfg.URL, "@", "x@", 1)
		wantBindError(t, o.open(cfg), redeliver.ErrCredentials, o.server.Address())
	})
}

// Without any one of its commands, a role fails when it opens, and not with the first message.
func TestEveryPermissionIsNeededAndChecked(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	connecting := []string{"+ping", "+select", "+cluster|slots", "+asking", "+command|info"}
	for _, role := range []topology.AccessRole{topology.AccessConsumer, topology.AccessPublisher} {
		grant, err := redistopology.Broker.Grant(o.doc, role)
		testkit.Must(t, err)
		cfg, rules := o.config(role), strings.Fields(grant.Rules)
		for i, rule := range rules {
			command := strings.TrimSuffix(rule, ")")
			if command[0] != '+' || slices.Contains(connecting, command) {
				continue
			}
			fewer := slices.Clone(rules)
			fewer[i] = "-" + rule[1:]
			cfg.URL, err = o.server.SetUser(t.Context(), "fewer", strings.Join(fewer, " "))
			testkit.Must(t, err)
			if role == topology.AccessConsumer {
				err = o.open(cfg)
			} else {
				_, err = redis.OpenPublisher(t.Context(), cfg)
			}
			if !errors.Is(err, redeliver.ErrPermission) {
				t.Errorf("%s without %s: %v", role, command, err)
			}
		}
	}
}

func TestClusterRefusesDifferentSlots(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.DeadLetterQueue = "orders-dlq"
	o := newTopic(t, redistest.Options{Cluster: true}, spec)
	wantBindError(t, o.open(o.config(topology.AccessConsumer)), redeliver.ErrRefused, "hash tags")
}

func TestReplicaIsRefused(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	cfg := o.config(topology.AccessConsumer)
	cfg.URL = strings.Replace(cfg.URL, o.server.Address(), o.server.NewReplica(t, redistest.Options{}).Address(), 1)
	wantBindError(t, o.open(cfg), redeliver.ErrRefused, "connect to the master")
}

func TestConfigurationRefused(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	for want, change := range map[string]func(*redis.Config){
		"Config.Sequence": func(c *redis.Config) { c.Consumer.Sequence = &redeliver.Sequence{Key: redeliver.KeyFromRoutingKey} },
		"Config.Client":   func(c *redis.Config) { c.Client = o.admin },
		"URL is empty":    func(c *redis.Config) { c.URL = "" },
		"manifest":        func(c *redis.Config) { c.Manifest = redeliver.Manifest{} },
	} {
		cfg := o.config(topology.AccessConsumer)
		change(&cfg)
		if err := o.open(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// The application's client speaks RESP3, and stays open.
func TestOwnClient(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	cfg := o.config(topology.AccessConsumer)
	options, err := goredis.ParseURL(cfg.URL)
	testkit.Must(t, err)
	client := goredis.NewClient(options)
	defer client.Close()
	cfg.URL, cfg.Client, cfg.Handler = "", client, always(redeliver.Retry(errBoom))
	c := o.run(redis.Open(t.Context(), cfg))
	o.publish("a")
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Retried == 3 && s.DeadLettered == 1 })
	testkit.Must(t, errors.Join(c.Close(), client.Ping(t.Context()).Err()))
}

func TestHealthFollowsTheKeys(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	o.do("expire", dlq, 86400)
	c := o.consume(redeliver.Config{}, always(redeliver.Ack()))
	conformance.WaitForHealth(t, c, redeliver.HealthDegraded, "PERSIST")
	o.do("persist", dlq)
	conformance.WaitForHealth(t, c, redeliver.HealthOK, "")
	o.do("del", work)
	o.publish("a") // this recreates the stream without its group
	conformance.WaitForHealth(t, c, redeliver.HealthDown, "no consumer group")
	o.server.Provision(t, o.spec)
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 1 })
}
