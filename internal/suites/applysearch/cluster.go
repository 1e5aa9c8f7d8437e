package applysearch

import (
	"context"
	"fmt"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// ClusterSize is the number of nodes in a cluster.
const ClusterSize = 3

// ClusterDriver adapts the search to clusters, in which each step takes a node away. The scenarios run one at a time.
type ClusterDriver struct {
	// Estate generates a configuration in which every queue has a replica on every node.
	Estate func(*rapid.T) Estate
	// Unreplicates are the attributes whose edit could leave a queue on one node. The search does not change them.
	Unreplicates []string
	// Start returns the function that opens a [Cluster] for one scenario. The scenarios may share the nodes.
	Start func(t *testing.T) func(*testing.T, Estate) Broker
	// Absence is a regular expression for the error that refuses an edit because a node is away.
	Absence string
	// Sample runs in every tier but the quick one, and Cases run in the full tier.
	Sample Scenario
	Cases  map[string]Scenario
}

// Cluster is a [Broker] with [ClusterSize] nodes. The provider gets the addresses of all nodes, in their order.
type Cluster interface {
	Broker
	// Node returns the node with an index, counted from 0.
	Node(index int) testkit.Node
	// Avoid makes the test's own clients use only the other nodes.
	Avoid(ctx context.Context, node int) error
	// AwaitAbsence waits until the other nodes have noticed that a node is away, and have taken over its queues.
	AwaitAbsence(ctx context.Context, node int) error
	// AwaitReturn waits until the test's own clients read through a node that has rejoined.
	AwaitReturn(ctx context.Context, node int) error
}

// Fault is a way in which a node is away.
type Fault string

// The faults.
const (
	Stopped     Fault = "stopped"
	Killed      Fault = "killed"
	Frozen      Fault = "frozen"
	Partitioned Fault = "partitioned"
)

// Moment is when a node leaves.
type Moment string

// The moments. Only under BeforePlan does Terraform start after the other nodes have noticed the absence.
const (
	BeforePlan  Moment = "before the plan"
	AfterPlan   Moment = "between the plan and the apply"
	DuringApply Moment = "during the apply"
)

// Outage takes one node away during a step. The zero value leaves all nodes running.
type Outage struct {
	Fault Fault  `json:"fault"`
	Node  int    `json:"node"`
	When  Moment `json:"when"`
	// After is the event of the apply at which the node leaves: see [Interruption.After].
	After int `json:"after,omitempty"`
	// OldMessages are published before the node leaves, and handled before the apply. Under [BeforePlan] the absent
	// node still holds them. A live load replaces them.
	OldMessages int `json:"old_messages,omitempty"`
	// NewMessages are published after the apply, and read through the node once it has returned.
	NewMessages int `json:"new_messages,omitempty"`
	// MustApply makes it a failure if the plan refuses the edit because of the absent node.
	MustApply bool `json:"must_apply,omitempty"`
}

func (o Outage) String() string {
	when := string(o.When)
	if o.When == DuringApply {
		when = fmt.Sprint("after event ", o.After)
	}
	return fmt.Sprintf("node %d %s %s, with %d old and %d new messages",
		o.Node, o.Fault, when, o.OldMessages, o.NewMessages)
}

func (d Driver) drawOutage(t *rapid.T) Outage {
	o := Outage{
		Fault: Pick(t, Stopped, Killed, Frozen, Partitioned),
		Node:  Pick(t, 0, 0, 1, 2), // The provider tries node 0 first.
		When:  Pick(t, BeforePlan, AfterPlan, DuringApply),
		// A stale replica does harm both if its log is longer than the new log, and if it is shorter.
		OldMessages: Pick(t, 0, 200, 600), NewMessages: Pick(t, 40, 600),
	}
	if o.When == DuringApply {
		o.After = d.drawEvent(t)
	}
	return o
}

// testCluster runs the cases, and in the full tier or under "make explore" also the search.
func (d Driver) testCluster(t *testing.T) {
	c, o := d.Cluster, readOptions(t)
	d.isOnCluster, d.Name, d.Loads = true, d.Name+"-cluster", []Load{Empty, Full, Live, Live}
	d.Estate, d.Open, d.Cases = c.Estate, c.Start(t), map[string]Scenario{"sample": c.Sample}
	if testtier.IsFull() {
		maps.Copy(d.Cases, c.Cases)
	}
	t.Run("cases", d.runCases)
	t.Run("search", func(t *testing.T) {
		if !o.isExploring() {
			testtier.Full(t)
		}
		o.workers = 1
		d.search(t, o)
	})
}
