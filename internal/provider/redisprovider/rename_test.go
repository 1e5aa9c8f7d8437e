package redisprovider_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

func named(name string, lines ...string) string {
	return strings.ReplaceAll(dlq(lines...)+orders(lines...), `= "orders"`, `= "`+name+`"`)
}

func TestRenameKeepsTheOldStreams(t *testing.T) {
	w := setup(t)
	w.Configure(named("orders")).Apply()
	w.publish("orders", "orders", "{orders}-dlq")
	w.Configure(named("sales")).Apply().Says("0 added, 2 changed, 0 destroyed", `Stream "orders" is retired`, "2 unread")
	w.holds(map[string]int64{"orders": 2, "{orders}-dlq": 1, "sales": 0, "{sales}-dlq": 0})
	w.PlanIsEmpty().Says(`Stream "{orders}-dlq" is retired`, "holds 1 message", "replay them before you redeploy")
	w.PlanFails("-destroy").Says(`"orders" has messages`)

	w.publish("sales")
	w.Configure(named("orders")).Apply().Says(`Stream "sales" is retired`)
	w.handles("orders", "redeliver", 2)
	w.do("DEL {sales}-dlq")
	w.PlanIsEmpty().Omits(`"{sales}-dlq" is retired`)
	w.Configure(named("orders", accept)).Apply().Says(`"sales" has messages`, "so the change is allowed")
	w.holds(map[string]int64{"orders": 2, "{orders}-dlq": 1})
}

func TestARetiredStreamWaitsForOtherGroups(t *testing.T) {
	w := setup(t)
	w.Configure(named("orders")).Apply()
	w.publish("orders")
	w.handles("orders", "redeliver", 1)
	w.do("XGROUP CREATE orders mailing 0")

	applied := w.Configure(named("sales")).Apply()
	applied.Says(`may have unread messages: "mailing"`, "Wait until the owners of the other groups", "UNLINK orders")
	applied.Omits("It has no messages now. Other groups")
}

func TestRenamesAccumulateUntilTheDestroy(t *testing.T) {
	w := setup(t)
	w.publish("log", "other")
	const end = `start_at = "end"`
	w.Configure(topic("a")).Apply()
	w.Configure(topic("a", onLog, end)).Apply()
	w.Configure(topic("a", `existing_stream = "other"`, end)).Apply().Says(`Group "a" of stream "log" is retired`)
	w.Configure(topic("a", `existing_stream = "other"`), importing("topic.b", "a"), block("topic", "b", `name = "a"`,
		"allow_message_loss = true", "retry = { max_retries = 0 }")).PlanFails().Says(`"a" is retired by one resource`)
	w.Configure().Apply()
	w.holds(map[string]int64{"log": 1, "other": 1})
	w.hasGroups("log")
}

func TestRenameToATakenStreamIsRefused(t *testing.T) {
	w := setup(t)
	w.Configure(named("orders")).Apply()
	w.do("XGROUP CREATE sales redeliver 0 MKSTREAM")
	w.Configure(named("sales")).PlanFails().Says(`Stream "sales" exists`)
}

func TestRenamedGroupKeepsItsMessages(t *testing.T) {
	w := setup(t)
	w.Configure(topic("a")).Apply()
	const many = 2500 // more than one page of the script
	pipe := w.client.Pipeline()
	for range many {
		pipe.Do(t.Context(), "xadd", "a", "*", "payload", "body")
	}
	_, err := pipe.Exec(t.Context())
	w.Must(err)
	ids := w.receives("a", "redeliver", many)
	w.do("XCLAIM a redeliver redeliver-waiting-1 0 "+ids[0]+" IDLE 3600000 RETRYCOUNT 7 JUSTID",
		"XACK a redeliver "+ids[1])
	w.publish("a")
	w.Configure(topic("a", `group = "new"`)).Apply().Says("2499 pending")
	w.hasGroups("a", "new")
	pending, err := w.client.XPendingExt(t.Context(), &redis.XPendingExtArgs{
		Stream: "a", Group: "new", Start: "-", End: "+", Count: many,
	}).Result()
	w.Must(err)
	if len(pending) != many-1 {
		t.Fatalf("%d entries are pending", len(pending))
	}
	if p := pending[0]; p.Consumer != "redeliver-waiting-1" || p.RetryCount != 7 || p.Idle.Hours() < 1 {
		t.Errorf("the waiting retry is %+v", p)
	}
	w.receives("a", "new", 1)
}

// Terraform plans the configuration before a destroy, so an error about drift would block it.
func TestDriftThatCannotBeRepairedBlocksNoDestroy(t *testing.T) {
	w := setup(t)
	w.publish("log")
	w.Configure(topic("a", onLog), topic("b")).Apply()
	w.do("DEL log", "SET b x")
	w.PlanIsEmpty().Says(`Stream "log" does not exist`, `Key "b" is a string`)
	w.Apply("-destroy").Says("2 destroyed")
	w.holds(map[string]int64{"b": 0})
}

func TestEvictionIsSeenWithoutConfig(t *testing.T) {
	w := setup(t, "--rename-command", "CONFIG", "", "--appendonly", "no",
		"--maxmemory", "100mb", "--maxmemory-policy", "allkeys-lru")
	w.Configure(topic("a")).Run(true, "plan").Says("redis-eviction", "redis-no-persistence")
}

func TestImportAcceptsNoLoss(t *testing.T) {
	w := setup(t)
	w.do("XGROUP CREATE a redeliver 0 MKSTREAM")
	w.Configure("import {\nprovider = redeliver\nto = redeliver_redis_topic.a\nid = \"a\"\n}\n").
		PlanFails("-generate-config-out=generated.tf").Says("has no dead-letter queue")
}

// An apply that is killed after its write leaves the state as it was before.
func TestRenameResumesAfterAKill(t *testing.T) {
	w := setup(t)
	killed := func(resources ...string) {
		state, err := os.ReadFile(filepath.Join(w.Dir, "terraform.tfstate"))
		w.Must(err)
		w.Configure(resources...).Apply()
		w.Write("terraform.tfstate", string(state))
	}
	w.Configure(named("orders"), topic("a")).Apply()
	w.publish("a", "a")
	w.handles("a", "redeliver", 2)
	killed(named("sales"), topic("a", `group = "new"`))
	w.publish("sales")
	w.Configure(named("sales"), topic("a")).Apply()
	w.PlanIsEmpty().Says(`Stream "orders" is retired`)
	w.receives("sales", "redeliver", 1)
	w.hasGroups("a", "redeliver")
	w.receives("a", "redeliver", 0)
}

// The plan refuses to trim a stream's history. Entries that consumers ack after that plan are no history.
func TestStreamIsAdoptedUnderTraffic(t *testing.T) {
	w := setup(t)
	w.do("XGROUP CREATE a theirs 0 MKSTREAM")
	w.Configure(topic("a", `existing_stream = "a"`)).Apply()
	w.Configure(topic("a")).Run(true, "plan", "-out=saved")
	w.publish("a")
	w.handles("a", "a", 1)
	w.Run(true, "apply", "saved")
}
