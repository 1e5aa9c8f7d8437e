package redisapi_test

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func TestConsumerInspectsAndCannotPublishWork(t *testing.T) {
	t.Parallel()
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		t.Helper()
		server := redistest.New(t, opts)
		m := server.Provision(t, redistopology.Spec{Identity: redistopology.Identity{Names: topology.Names{Topic: "orders"}}, DeadLetterQueue: "{orders}-dlq"})
		conn, err := redisapi.Dial(t.Context(), redisapi.Config{URL: server.URLForRole(t, m, topology.AccessConsumer)})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		key, err := conn.Inspect(t.Context(), "orders")
		if _, found := key.Group("redeliver"); err != nil || !found || conn.Cluster != opts.Cluster {
			t.Errorf("got %+v, cluster %v: %v", key, conn.Cluster, err)
		}
		add := redis.NewScript(`return redis.call('XADD', KEYS[tonumber(ARGV[1])], '*', 'a', 'b')`)
		keys := []string{"orders", "{orders}-dlq"}
		if err := add.Run(t.Context(), conn, keys, 1).Err(); !redisapi.IsDenied(err) {
			t.Errorf("publishing work: %v", err)
		}
		if err := add.Run(t.Context(), conn, keys, 2).Err(); err != nil {
			t.Errorf("publishing a dead letter: %v", err)
		}
		if settings, err := conn.ServerSettings(t.Context()); err != nil || len(settings[server.Address()]) > 0 {
			t.Errorf("a forbidden CONFIG gave %v, %v", settings, err)
		}
		if settings, err := server.Connect(t).ServerSettings(t.Context()); err != nil || settings[server.Address()][redistopology.AppendOnly] != "yes" {
			t.Errorf("got %v, %v", settings, err)
		}
	})
}

func TestInvalidURLIsNotQuoted(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"", "redis://u:secret/x@host", "redis://u:1#secret@host", "u:secret@host", "redis://u:secret%zz@host",
		"redis://host?secret=1", "redis://u:p@secret#x@host",
		"redis+sentinel://u:secret/x@host/m", "redis+sentinel://u:secret@host",
		"redis+sentinel://u:secret/m", "redis+sentinel://u:secret@a,/m", "redis://u:secret@a,", "redis://u:secret,b",
	} {
		if _, err := (redisapi.Config{URL: url}).Options(); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", url, err)
		}
	}
}

func TestSettingsAddToTheURL(t *testing.T) {
	t.Parallel()
	o, err := redisapi.Config{URL: "rediss://app@redis.test", Password: "p", TLS: &tls.Config{MinVersion: tls.VersionTLS12}}.Options()
	if err != nil || o.Username != "app" || o.Password != "p" || o.TLSConfig.ServerName != "redis.test" {
		t.Errorf("got %+v, %v", o, err)
	}
}

func TestSentinelURL(t *testing.T) {
	t.Parallel()
	o, err := redisapi.Config{URL: "rediss+sentinel://app:p%40@a.test,[::1]:5000/main/2"}.Options()
	if err != nil || o.Addr != "a.test:26379,[::1]:5000/main" || o.Password != "p@" || o.DB != 2 || o.TLSConfig == nil {
		t.Errorf("got %+v, %v", o, err)
	}
}

func TestSeveralHosts(t *testing.T) {
	t.Parallel()
	cfg := redisapi.Config{URL: "rediss://app:p,q@a.test,[::1]:5000/2"}
	addresses, err := cfg.Addresses()
	testkit.Must(t, err)
	o, _ := cfg.Options()
	if strings.Join(addresses, " ") != "a.test:6379 [::1]:5000" || o.Password != "p,q" || o.DB != 2 {
		t.Errorf("got %q and %+v", addresses, o)
	}
	server := redistest.New(t, redistest.Options{})
	_, err = redisapi.Dial(t.Context(), redisapi.Config{URL: server.URL() + "," + server.Address()})
	if !connerr.IsPermanent(err) || !strings.Contains(err.Error(), "is not in a cluster") {
		t.Errorf("got %v", err)
	}
}

type reply string

func (r reply) Error() string { return string(r) }
func (reply) RedisError()     {}

func TestAdviceIsGivenOnce(t *testing.T) {
	t.Parallel()
	for text, want := range map[reply]int{"NOPERM no": 1, "OOM full": 0} {
		if got := redisapi.AdviseOperator(redisapi.AdviseOperator(text)).Error(); strings.Count(got, "redeliver permissions") != want {
			t.Errorf("got %q", got)
		}
	}
}

func TestDatabaseInTheURL(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		opts     redistest.Options
		database string
		refusal  string
	}{
		"a server":          {redistest.Options{}, "3", ""},
		"too few databases": {redistest.Options{Args: []string{"--databases", "2"}}, "3", "has no such database"},
		"a cluster":         {redistest.Options{Cluster: true}, "3", "has no such database"},
		"a cluster's first": {redistest.Options{Cluster: true}, "0", ""},
		"a cluster with databases": {
			redistest.Options{Build: redistest.Valkey, Cluster: true, Args: []string{"--cluster-databases", "4"}}, "3", "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if test.opts.Build != "" {
				testtier.Full(t) // it repeats the other cases on another server
			}
			server := redistest.New(t, test.opts)
			conn, err := redisapi.Dial(t.Context(), redisapi.Config{URL: server.URL() + "/" + test.database})
			if test.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), test.refusal) || connerr.IsTransient(err) {
					t.Fatalf("got %v, want a final error with %q", err, test.refusal)
				}
				return
			}
			testkit.Must(t, err)
			defer conn.Close()
			testkit.Must(t, conn.Set(t.Context(), "key", "value", 0).Err())
			if keys := conn.Info(t.Context(), "keyspace").Val(); !strings.Contains(keys, "db"+test.database+":keys=1") {
				t.Errorf("the key is not in database %s: %s", test.database, keys)
			}
		})
	}
}
