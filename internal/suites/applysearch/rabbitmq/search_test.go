package rabbitmq_test

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4)
	tftest.Main(m)
}

func TestApply(t *testing.T) {
	node := lazyNode(t)
	search.Test(t, search.Driver{
		Name:        "rabbitmq",
		Estate:      drawEstate,
		Generators:  generators(),
		Turn:        drawTurn,
		Exemptions:  exemptions(),
		Cases:       cases(),
		IsException: movesBeforeDestroy,
		Cluster:     clusterDriver(),
		Open: func(t *testing.T, e search.Estate) search.Broker {
			started, err := node()
			if err != nil {
				t.Fatal(err)
			}
			return open(t, rmqtest.Nodes{started}, e)
		},
		Loads:               []search.Load{search.Empty, search.Full, search.Live, search.LiveAfterPlan},
		MaxProgress:         24,
		DuplicatesAfterKill: 256,
		Lists: map[string]search.Attributes{
			topicType + ".work": {
				"name": search.Quote(search.Item), "allow_message_loss": "true", "retry.delays": `["5s"]`,
			},
			dlqType + ".dead": {"topic": search.Quote(search.Item)},
			topicType + ".adopts": {
				"name": search.Quote(search.Item), "allow_message_loss": "true", "retry.delays": `["5s"]`,
				"adopt_existing": "true",
			},
		},
		Causes: []search.Cause{
			{Name: "a host's harmless policy", Pattern: `keeps its messages in.*policy "host"`, IsNeedless: true},
			{
				Name: "running or waiting messages", Pattern: `holds.*on_argument_change`, OnlyUnderLiveLoad: true,
				IsNeedless: true,
			},
			{Name: "a backlog under replace", Pattern: `holds.*on_argument_change`},
			{Name: "a name that may be used", Pattern: `by queue name in vhost`, Confirm: confirmUnusedName},
			{Name: "messages that still arrive", Pattern: `still gets messages`},
			{Name: "messages that arrive by name", Pattern: `through the default exchange`},
			{Name: "the order of messages", Pattern: `message order|lose their order|single active consumer`},
			{Name: "an exchange in use", Pattern: `cannot change an exchange`, Fix: func(at search.Target) []search.Change {
				return []search.Change{change(at.Address, "name", `"successor"`)}
			}},
			{Name: "no AMQP endpoint", Pattern: `needs AMQP`},
			{Name: "another policy on the queue", Pattern: `applies only one policy`},
		},
		Warnings: []string{
			"is pending", "Retries in place on a classic queue", "Nothing is parked", "The convention's library",
			"The queue looks like another topic's", "Dead-lettered or parked messages can be dropped",
			"No retry waits in a hold queue", "will get duplicates", "default queue type is not classic",
			"drops messages at its delivery limit", "Dead-lettering forms a cycle", "A full queue loses dead letters",
		},
	})
}

// confirmUnusedName answers the plan's question, unless a job would prove that wrong. The apply itself notices the busy
// publishers of publishesByName.
func confirmUnusedName(at search.Target) []search.Change {
	if at.Estate.Setup[silentJob] != "" {
		return nil
	}

	others := strings.TrimPrefix(cmp.Or(at.Get("acknowledge_warnings"), "[]"), "[")
	return []search.Change{change(at.Address, "acknowledge_warnings", `["unused_queue_name", `+others)}
}

// movesBeforeDestroy reports whether an edit changes the vhost of an estate that has create_before_destroy.
func movesBeforeDestroy(old, edited search.Estate) bool {
	moves, createsFirst := false, false
	for address, attributes := range edited.Resources {
		was := old.Resources[address]
		moves = moves || was != nil && was["vhost"] != attributes["vhost"]
		createsFirst = createsFirst || attributes["lifecycle.create_before_destroy"] == "true"
	}
	return moves && createsFirst
}

func nodeOptions() rmqtest.Options {
	return rmqtest.Options{
		Version:  os.Getenv(rmqtest.EnvVersion),
		Plugins:  []string{"rabbitmq_consistent_hash_exchange"},
		Settings: []string{"dead_letter_worker_publisher_confirm_timeout 1000"},
		Progress: os.Stderr,
	}
}

// lazyNode starts a node on first use, because the test of coverage needs none.
func lazyNode(t *testing.T) func() (*rmqtest.Broker, error) {
	return sync.OnceValues(func() (*rmqtest.Broker, error) {
		node, err := rmqtest.Start(context.WithoutCancel(t.Context()), nodeOptions())
		if err != nil {
			return nil, fmt.Errorf("starting RabbitMQ: %w", err)
		}
		t.Log("RabbitMQ", node.Version())
		t.Cleanup(func() {
			if err := node.Stop(); err != nil {
				t.Error(err)
			}
		})
		return node, nil
	})
}
