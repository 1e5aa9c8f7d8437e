package redis_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"reflect"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/redisops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func TestVerify(t *testing.T) {
	each(t, func(f *fixture) {
		f.Run("verify orders.json", 0, "on Redis Streams: OK (6 present)")
		f.Run("graph orders.json", 0, "group redeliver")
		f.Run("manifest show orders.json", 0, "stream=orders", "lease=30s")
		f.do("del", "orders")
		f.do("xadd", "orders", "*", "payload", "a")
		f.do("expire", dlq, 100000)
		f.do("set", parked, "x")
		f.Run("verify orders.json", 1, "2 missing, 2 drifted", "orders/redeliver", "PERSIST", "type is string on the broker")
		f.Run("status orders.json", 1, `group "redeliver" of work queue "orders" is missing`, "has 1 message")

		m := f.provision(spec("mail", "mail-dlq"))
		f.Run("verify mail.json", 1, "4 unknown", "NOPERM")
		f.Run("status mail.json", 1, "not checked")
		if f.operator("", m); f.conn.Cluster {
			f.Run("verify mail.json", 1, "different hash tags")
		}
	})
}

func TestStatus(t *testing.T) {
	each(t, func(f *fixture) {
		counts := func(want string) {
			f.T.Helper()
			raw, _ := f.Command("status orders.json --output json").Output()
			var got []struct {
				Queues []struct{ Messages, Ready, Unacknowledged, Delayed json.RawMessage }
			}
			f.Must(json.Unmarshal(raw, &got))
			if text := fmt.Sprintf("%s", got[0].Queues[0]); text != want {
				f.T.Errorf("messages, ready, unacked and delayed are %s, want %s", text, want)
			}
		}
		f.Run("status orders.json", 0, "no problems found", "DELAYED")
		for i := range 10 {
			f.do("xadd", "orders", i+1, "payload", "x")
		}
		f.dead(dlq, "orders", "a")
		f.Run("status orders.json", 1, "10 messages and no consumers", "redeliver dlq summary orders.json")
		f.Run("dlq list orders.json", 0, dlq)
		f.do("xreadgroup", "group", "redeliver", "worker", "count", 6, "streams", "orders", ">")
		f.do("xack", "orders", "redeliver", 1, 2, 3)
		f.do("xclaim", "orders", "redeliver", redistopology.WaitingPrefix+"-1", 0, 4, 5, "justid")
		counts("{7 4 1 2}")
		f.do("xdel", "orders", 8)
		counts("{null null 1 2}")
		f.do("xreadgroup", "group", "redeliver", "worker", "streams", "orders", ">")
		counts("{6 0 4 2}")
	})
}

func TestFlags(t *testing.T) {
	t.Parallel()
	f := setup(t, redistest.Options{})
	f.dead(dlq, "orders", "a")
	for line, want := range map[string]string{
		"status --redis --nats":                            "cannot be combined",
		"status --redis":                                   "allow +scan",
		"import-config --redis --convention acemq":         "does not work on Redis",
		"dlq replay orders.json --keep-count":              "--keep-count",
		"dlq replay orders.json --to-exchange x":           "name a queue with --to",
		"dlq move orders.json --to mail":                   "NOPERM",
		"dlq move orders.json --to " + dlq:                 "source queue",
		"dlq purge " + dlq + " --yes":                      "no such file",
		"verify orders.json --redis-url " + f.server.URL(): "contains credentials",
	} {
		f.Run(line, 2, want)
	}
	f.has(dlq, "a")
}

// TestClientLogsNothing: go-redis would log a failed dial before the error.
func TestClientLogsNothing(t *testing.T) {
	t.Parallel()
	f := setup(t, redistest.Options{})
	if out := f.Run("verify orders.json --redis-url unix://"+f.Dir+"/none", 2, "cannot connect"); strings.Count(out, "\n") != 1 {
		t.Errorf("got:\n%s", out)
	}
}

// TestPermissionsLine runs the printed line in a shell, with a function in place of redis-cli.
func TestPermissionsLine(t *testing.T) {
	t.Parallel()
	f := setup(t, redistest.Options{})
	f.provision(spec("a$HOME;b|c`d`", "{x,y}"))
	line, err := f.Command("permissions --role operator --user on$call a$HOME;b|c`d`.json").Output()
	f.Must(err)
	words, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\n' `+strings.TrimPrefix(string(line), "redis-cli")).Output()
	f.Must(err)
	var args []any
	for word := range strings.FieldsSeq(string(words) + " on >" + f.server.Password()) {
		args = append(args, word)
	}
	f.do(args...)
	f.as("redis://on$call@host")
	f.Run("dlq replay a$HOME;b|c`d`.json", 0)
	f.Run("dlq replay orders.json", 2, "NOPERM", "redeliver permissions --role operator")
	f.Run("permissions --role consumer --output json orders.json", 0, `"rules": "~orders `)
}

func TestSharedDeadLetterQueue(t *testing.T) {
	each(t, func(f *fixture) {
		mail := f.provision(spec("mail", dlq)) // in a cluster, its replay crosses slots
		f.dead(dlq, "orders", "a", "b", "c", "d", "e")
		f.dead(dlq, "mail", "m", "n")
		f.Run("dlq inspect orders.json", 0, "7 scanned, 5 shown", "the card was declined", "2 messages from other topics")
		f.Run("dlq summary orders.json --newer-than 1d", 0, "the card was declined")
		f.Run("dlq replay orders.json --dry-run", 0, "5 would be replayed")
		f.Run("dlq replay orders.json --limit 1", 0, "1 replayed", "6 left")
		f.do("xreadgroup", "group", "redeliver", "handler", "count", 1, "streams", dlq, ">")
		f.Run(`dlq replay orders.json --where id=="c"`, 0, "1 replayed", "had not acked 1 of the messages")
		if got := f.stored("orders"); len(got) != 2 || got[0].Headers[topology.HeaderAttempts] != nil {
			f.T.Errorf("replayed: %+v", got)
		}
		f.Run("dlq move orders.json --limit 1 --to "+parked, 0, "1 moved")
		f.Run(`dlq purge orders.json --yes --where id=="d"`, 0, "1 message deleted")
		f.Run("dlq purge orders.json", 2, "--yes")
		f.Run("dlq purge orders.json --yes", 0, "1 message deleted")
		f.has(dlq, "m", "n")
		f.Run("parked replay orders.json", 0, "1 replayed")
		f.has("orders", "a", "c", "b")

		f.operator(discovery, f.m, mail)
		f.dead(dlq, "orders", "f")
		f.dead(dlq, "gone", "g", "h")
		f.Run("status --redis-url "+f.url(), 1, "2 topics in the Redis database")
		f.Run("graph "+parked+" --redis", 0, "stream orders", "-dlq")
		f.Run("dlq inspect {orders}-dql --redis", 2, `did you mean "{orders}-dlq"`)
		f.Run("dlq purge orders --redis --yes", 2, "pass its own name")
		f.Run("dlq replay "+dlq+" --redis", 1, "3 replayed, 2 failed", `queue "gone"`)
		f.has("mail", "m", "n")
		f.has("orders", "a", "c", "b", "f")
		f.Run("dlq purge "+dlq+" --redis --yes", 0, "2 messages deleted")
		f.dead(dlq, "mail", "o")
		f.Run("dlq purge orders.json --other-topics --yes", 0, "1 message deleted")
		f.has(dlq)
		f.Run("verify orders.json", 0, "6 present")
	})
}

func TestPurgeKeepsWhatArrivesAfterTheCount(t *testing.T) {
	f := setup(t, redistest.Options{})
	t.Setenv(redisadmin.EnvName("url"), f.server.URLForRole(t, f.m, topology.AccessOperator))
	broker := redisops.New(redisops.Access{})
	defer broker.Close()
	topic, err := broker.Open(t.Context(), f.m)
	f.Must(err)
	f.dead(dlq, "orders", "a", "b")
	got, err := topic.Purge(t.Context(), topology.RoleDeadLetter, ops.PurgeOptions{
		OtherTopics: true, Confirm: func(ops.PurgeResult) error { f.dead(dlq, "orders", "late"); return nil },
	})
	if f.has(dlq, "late"); err != nil || got.Messages != 2 {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestExportAndImport(t *testing.T) {
	each(t, func(f *fixture) {
		f.do("xadd", dlq, "*", "tag", "b", "payload", "\x00\xff\n", "tag", "\xff", "\xfe", "base64:x", "payload", "again", topology.HeaderMessageID, "odd")
		f.do("xadd", dlq, "*", topology.HeaderMessageID, "no body")
		f.do("xadd", dlq, "*", "payload", "", topology.HeaderMessageID, "empty body")
		want := f.stored(dlq)
		f.Run("dlq export orders.json backup.jsonl", 0)
		f.Run("dlq purge orders.json --yes --exported backup.jsonl", 0, "3 messages deleted")
		f.Run("dlq import orders.json backup.jsonl", 0, "3 imported")
		f.Run("dlq import orders.json backup.jsonl --replay", 0, "3 imported")
		for _, stream := range []string{dlq, "orders"} {
			if got := f.stored(stream); !reflect.DeepEqual(got, want) {
				f.T.Errorf("stream %s has %q, want %q", stream, got, want)
			}
			for _, m := range want { // the next stream has the replayed copies
				m.Headers[topology.HeaderReplays] = "1"
			}
		}
		for line, want := range map[string]string{
			`{"broker":"nats","body":""}`:                                             "can be imported to Redis",
			`{"broker":"redis","body":"","headers":{"a":1}}`:                          "not text",
			`{"broker":"redis","body":"","properties":{"a":"b"}}`:                     "does not exist on Redis",
			`{"broker":"redis","body":"","headers":{"x-redeliver-failed-in":"mail"}}`: "not part of topic",
		} {
			f.Write("bad.jsonl", []byte(`{"broker":"redis","body":"fine"}`+"\n"+line+"\n"))
			f.Run("dlq import orders.json bad.jsonl --replay", 2, "line 2", want, "nothing was published")
		}
		f.has("orders", "odd", "no body", "empty body")
	})
}

func TestExportRefusesWhatCannotBeImported(t *testing.T) {
	t.Parallel()
	f := setup(t, redistest.Options{})
	f.do("xadd", dlq, "*", "data", strings.Repeat("x", 5<<20))
	f.Run("dlq export orders.json a.jsonl", 2, "could not be imported")
	f.operator(discovery, f.m)
	f.Run("dlq export "+dlq+" b.jsonl --redis", 0) // the field counts as the body
	f.Run("dlq import orders.json b.jsonl", 0, "1 imported")
	if got := f.stored(dlq); len(got) != 2 || got[1].Headers["data"] != got[0].Headers["data"] || got[1].ID != got[0].ID {
		t.Error("the import differs")
	}
}

func TestExistingStreamAndShove(t *testing.T) {
	t.Parallel()
	f := setup(t, redistest.Options{})
	f.do("xgroup", "create", "events", "archive", "0", "mkstream")
	billing, jobs := spec("billing", "{events}-billing-dlq"), spec("jobs", "jobs-dlq")
	billing.ExistingStream, jobs.Convention = "events", topology.Shove
	m := f.provision(billing)
	f.operator("", m)
	f.dead(billing.DeadLetterQueue, "billing", "a", "b")
	f.Run("dlq replay billing.json --limit 1", 0, "1 replayed", `also receive these messages: "archive"`)

	f.operator(discovery, m, f.provision(jobs))
	f.Run("dlq replay {events}-billing-dlq --redis", 0, "1 replayed")
	f.has("events", "a", "b")
	h := redistopology.Headers(topology.Shove)
	f.do("xadd", "jobs-dlq", "*", "payload", "j", h.OriginalQueue, "jobs", h.RetryCount, 3, h.Error, "too slow")
	f.Run("dlq inspect jobs --redis --newer-than 1d", 0, "too slow")
	f.Run("dlq replay jobs-dlq --redis", 0, "1 replayed")
	if got := f.stored("jobs"); len(got) != 1 || got[0].Headers[h.RetryCount] != nil {
		t.Errorf("replayed: %+v", got)
	}
	f.has("jobs-dlq")
}

func TestAudit(t *testing.T) {
	each(t, func(f *fixture) {
		f.operator("+scan %R~*", f.m)
		f.Run("audit --redis", 0, "refuses CONFIG GET")
		for i := range 4 {
			f.do("xadd", "orders", i+1, "payload", "x")
		}
		f.do("xreadgroup", "group", "redeliver", "worker", "streams", "orders", ">")
		idle := 2 * redistopology.AbandonedAfter.Milliseconds()
		f.do("xclaim", "orders", "redeliver", redistopology.WaitingPrefix, 0, 4, "idle", idle, "justid")
		f.Run("audit --redis", 0)

		f.do("xclaim", "orders", "redeliver", "gone", 0, 3, "idle", idle, "justid")
		f.do("xtrim", "orders", "maxlen", 2)
		f.do("expire", parked, 100000)
		f.do("xgroup", "create", "events", "late", "99999999999999-0", "mkstream")
		f.provision(spec("mail", "{mail}-dlq"))
		f.do("xgroup", "destroy", "mail", "redeliver")
		f.do("set", "text", "x")
		f.do("config", "set", "maxmemory", "10gb", "maxmemory-policy", "allkeys-lru", "appendonly", "no")
		f.operator(discovery, f.m)
		f.Run("audit --redis", 1, "redis-pending-trimmed:orders/redeliver", "(at least 2), because", "redis-pending-abandoned:orders/redeliver",
			"(at least 1) that", "redis-stream-expires:%7Borders%7D-parked", "redis-group-skips:events/late", "redis-no-group:mail",
			"redis-eviction:"+f.server.Address(), "redis-no-persistence", "Checked 6 queues: 4 errors, 3 warnings")
		f.Run("audit --redis --name-prefix mail --ignore redis-eviction,redis-no-persistence,redis-no-group:mail", 0, "Checked 2 queues")
		f.Run("verify orders.json", 1, "was trimmed", "deletes whole streams")
		f.do("xtrim", "orders", "maxlen", 0)
		f.operator("+scan", f.m)
		f.Run("audit --redis", 2, "(at least 4), because", `queue "events"`, "NOPERM")
	})
}

func TestUI(t *testing.T) {
	t.Parallel()
	f := setup(t, redistest.Options{})
	f.operator(discovery, f.m)
	f.dead(dlq, "orders", "a", "b", "c")
	f.do("expire", parked, 100000)
	f.UsePage("redis-stream-expires:%7Borders%7D-parked")
	f.has("orders", "a")
	f.has(dlq, "c")
}

func TestSentinel(t *testing.T) {
	t.Parallel()
	f := setup(t, redistest.Options{})
	f.server.NewReplica(t, redistest.Options{})
	sentinel, _ := f.server.NewSentinel(t, "")
	f.dead(dlq, "orders", "a")
	f.Run("dlq replay orders.json --redis-url redis+sentinel://"+sentinel+"/"+redistest.MasterName, 0, "1 replayed")
	f.has("orders", "a")
}
