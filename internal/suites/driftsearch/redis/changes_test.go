package redis_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

const (
	readTwo = "XREADGROUP GROUP redeliver c COUNT 2 STREAMS NAME >; "
	ackTwo  = readTwo + "XACK NAME redeliver 1 2; "
	publish = "XADD NAME * payload x"
)

// by returns the change that these commands make.
func by(commands string, c change) change {
	c.Name = commands
	c.Make = do(commands)

	for command := range strings.SplitSeq(strings.ToLower(commands), ";") {
		switch words := strings.Fields(command); words[0] {
		case "xgroup":
			c.Settings = append(c.Settings, "xgroup|"+words[1])
		case "config":
			c.Settings = append(c.Settings, words[2])
		default:
			c.Settings = append(c.Settings, words[0])
		}
	}
	return c
}

func missing(effect string, proof step) change {
	return change{Kind: drift.KindManaged, Effect: effect, VerifyEffect: "missing", Prove: proof}
}

func hazard(effect string, proof step) change {
	return change{Kind: drift.KindHazard, Effect: effect, Prove: proof}
}

func unchecked(proof step) change { return change{Kind: drift.KindUnchecked, Prove: proof} }

func keyChanges(key string) []change {
	refuses := fails("XADD " + key + " NOMKSTREAM * payload x")
	deleted := missing("no message is delivered", steps(holds(key, 0), refuses))
	if key == dlq {
		deleted.Effect = "stay pending in their topic"
	}

	expires := change{Kind: drift.KindManaged, Effect: "Redis will delete"}
	noGroup := missing("No message is delivered", delivers(key, ">", 0))
	retyped := change{
		Kind: drift.KindHazard, Effect: "nothing can be added", Prove: refuses,
		Verify: driftsearch.Fails, VerifyEffect: "cannot receive messages", Check: refuses,
	}

	var changes []change
	add := func(c change, commands ...string) {
		for _, command := range commands {
			changes = append(changes, by(strings.ReplaceAll(command, "KEY", key), c))
		}
	}
	add(deleted, "DEL KEY", "UNLINK KEY", "RENAME KEY KEY-old", "RENAMENX KEY KEY-old", "MOVE KEY 1", "PEXPIRE KEY 1")
	add(expires, "EXPIRE KEY 86400", "EXPIREAT KEY 4102444800", "PEXPIREAT KEY 4102444800000")
	add(retyped, "SET KEY text", "DEL KEY; RPUSH KEY item")
	add(noGroup, "DEL KEY; XADD KEY * payload x", "XADD KEY-new * payload x; COPY KEY-new KEY REPLACE")

	noGroup.Check = delivers(key, ">", backlog)
	add(noGroup, "XGROUP DESTROY KEY redeliver")
	add(change{Kind: drift.KindTolerated, VerifyEffect: "also reads", Prove: delivers(key, ">", backlog)},
		"XGROUP CREATE KEY theirs 0")
	add(change{Kind: drift.KindManaged, Effect: expires.Effect, Check: do("XPENDING " + key + " theirs")},
		"XGROUP CREATE KEY theirs 0; EXPIRE KEY 86400")
	add(change{
		Kind: drift.KindHazard, Effect: "skips new messages",
		Prove:  steps(do("XADD "+key+" * payload x"), delivers(key, ">", 0)),
		Follow: steps(do("XGROUP SETID "+key+" redeliver 0"), delivers(key, ">", backlog+1)),
	}, "XGROUP SETID KEY redeliver 9999999999999")
	return changes
}

func entryChanges() []change {
	return []change{
		by("XTRIM NAME MAXLEN 2", hazard("missed messages (at least 3)", holds(work, 2))),
		by("XADD NAME MAXLEN 2 * payload x", hazard("missed messages (at least 4)", holds(work, 2))),
		by(ackTwo+"XTRIM NAME MAXLEN 0", hazard("missed messages (at least 3)", delivers(work, ">", 0))),
		by(readTwo+"XTRIM NAME MINID 3", hazard("lost pending messages (at least 2)", delivers(work, "0", 0))),
		by(ackTwo+"XTRIM NAME MINID 3", unchecked(nil)),
		by("XTRIM NAME MAXLEN 0", unchecked(nil)),
		by("XTRIM {NAME}-dlq MAXLEN 2", unchecked(nil)),
		by("XDEL NAME 3", unchecked(delivers(work, ">", backlog-1))),
		by("XSETID NAME 9999999999999", unchecked(steps(do(publish), delivers(work, ">", backlog+1)))),
		by("EXPIRE NAME 86400; PERSIST NAME", unchecked(nil)),
	}
}

func groupChanges() []change {
	growStream := func(t *testing.T, b *broker, topic *topic) {
		for range 1000 {
			do(publish)(t, b, topic)
		}
	}
	forgotten := by(ackTwo+"XGROUP CREATE NAME theirs 0", hazard("stops all trimming", nil))
	forgotten.Make = steps(forgotten.Make, growStream)
	forgotten.Follow = do("XGROUP DESTROY NAME theirs")

	abandoned := hazard("no consumer has claimed", nil)
	abandoned.Follow = do("XAUTOCLAIM NAME redeliver c 0 0")

	moved := unchecked(delivers(work, ">", 0))
	moved.VerifyEffect = "does not receive the earlier entries"

	return []change{
		forgotten,
		by(readTwo+"XCLAIM NAME redeliver gone 0 1 IDLE 86400000", abandoned),
		by(ackTwo+"XTRIM NAME MINID 3; XGROUP DESTROY NAME redeliver", missing("receives the 3 messages", nil)),
		by("XGROUP SETID NAME redeliver $", moved),
		by("XGROUP DESTROY NAME redeliver; XGROUP CREATE NAME redeliver $", moved),
		by(ackTwo+"XGROUP SETID NAME redeliver 0", unchecked(delivers(work, ">", backlog))),
		by(readTwo+"XGROUP DELCONSUMER NAME redeliver c", unchecked(delivers(work, "0", 0))),
		by(readTwo+"XAUTOCLAIM NAME redeliver theirs 0 0", unchecked(nil)),
		by("XGROUP CREATECONSUMER NAME redeliver theirs", unchecked(delivers(work, ">", backlog))),
	}
}

// under returns changes to a topic with this configuration. The commands run before the first apply.
func under(name, resources, commands string, changes ...change) (out []change) {
	for _, c := range changes {
		c.Name = name + " " + c.Name
		c.Resources = resources
		c.Prepare = do(commands)
		out = append(out, c)
	}
	return out
}

// foreignStreamChanges has the changes to streams that are managed elsewhere.
func foreignStreamChanges() []change {
	failing := func(effect, verifyEffect, fix string) change {
		return change{
			Kind: drift.KindHazard, Effect: effect, Verify: driftsearch.Fails, VerifyEffect: verifyEffect,
			Follow: do(fix),
		}
	}

	return slices.Concat(
		under("existing", resources(`existing_stream = "NAME"`), "XGROUP CREATE NAME theirs 0 MKSTREAM",
			by("EXPIRE NAME 86400", failing("with all its messages", "", "PERSIST NAME")),
			by("RENAME NAME NAME-old", failing("receives no messages", "missing", "RENAME NAME-old NAME")),
			by("XGROUP DESTROY NAME redeliver", missing("repeats any", delivers(work, ">", 0))),
			by("XGROUP DESTROY NAME theirs", unchecked(nil)),
			by("XGROUP SETID NAME theirs 9999999999999", unchecked(nil)),
			by("XGROUP SETID NAME redeliver 9999999999999", hazard("skips new messages", nil)),
			by(ackTwo+"XTRIM NAME MAXLEN 1", hazard("missed messages (at least 2)", holds(work, 1))),
			by(readTwo+"XTRIM NAME MINID 3", hazard("lost pending messages", delivers(work, "0", 0))),
		),
		under("unmanaged", topicResource(`dead_letter_queue = "{NAME}-dlq"`),
			"XGROUP CREATE "+dlq+" redeliver 0 MKSTREAM",
			by("EXPIRE "+dlq+" 86400", failing("with all its messages", "", "PERSIST "+dlq)),
			by("RENAME "+dlq+" NAME-old", failing("stay pending", "missing", "RENAME NAME-old "+dlq)),
		),
	)
}

func importedChanges() []change {
	const imports = "import {\n  to = redeliver_redis_topic.NAME\n  id = \"NAME\"\n}\n" +
		"import {\n  to = redeliver_redis_dead_letter_queue.NAME\n  id = \"{NAME}-dlq\"\n}\n"
	const create = "XGROUP CREATE NAME redeliver 0 MKSTREAM; XGROUP CREATE {NAME}-dlq redeliver 0 MKSTREAM"

	return under("imported", resources("lifecycle { ignore_changes = all }")+imports, create,
		by("EXPIRE {NAME}-dlq 86400", change{Kind: drift.KindManaged, Effect: "Redis will delete"}),
		by("XGROUP DESTROY NAME redeliver", missing("No message is delivered", nil)),
		by("XTRIM NAME MAXLEN 2", hazard("missed messages", nil)),
	)
}

func serverChanges() []change {
	ordinary := change{Kind: drift.KindUnchecked, Workspace: "ordinary settings"}
	flushed := missing("Its messages were deleted", holds(work, 0))
	flushed.Workspace = "flush"

	return []change{
		by("CONFIG SET maxmemory 1gb; CONFIG SET maxmemory-policy allkeys-lru", change{
			Kind: drift.KindHazard, Workspace: "eviction", Effect: "deletes whole streams",
			Prove: evictsOnACopy, Follow: do("CONFIG SET maxmemory-policy noeviction"),
		}),
		by("CONFIG SET appendonly no", change{
			Kind: drift.KindHazard, Workspace: "persistence", Effect: "a crash loses",
			Prove: crashesOnACopy, Follow: do("CONFIG SET appendonly yes"),
		}),
		by("FLUSHDB", flushed),
		by("CONFIG SET maxmemory 1gb; CONFIG SET maxmemory-policy volatile-lru", ordinary),
		by("CONFIG SET appendfsync everysec", ordinary),
		by("CONFIG SET stream-node-max-entries 10; CONFIG SET stream-node-max-bytes 100", ordinary),
		{
			Name: "no snapshots", Settings: []string{"save"}, Kind: drift.KindUnchecked, Workspace: ordinary.Workspace,
			Make: func(t *testing.T, b *broker, _ *topic) {
				testkit.Must(t, b.conn.ConfigSet(t.Context(), "save", "").Err())
			},
		},
	}
}
