package rmqadmin

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// If Go cannot parse a pattern, the match result must agree with the broker or be unknown.
func TestLivePatternsThatGoCannotRead(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	names := []string{"orders", "orders-migrating", "amqx.x", "shop-a1", "ORDERS"}
	for _, name := range names {
		makeQueue(t, c, vhost, name, rmqtopology.Classic, nil)
	}
	for pattern, unread := range map[string]bool{
		`^(?!amqx\.).*`: false, `^(?!amqx\.|shop)`: false, `(?<!s)$`: false, `(?<=orders)-`: false, `^(?>orders)$`: false, `(?i)^(?=ORD)`: false,
		`^(.)\1`: false, `(?!x)^\w+$`: false, `^(?!\d)[[:alpha:]]+$`: false, `^(?P<n>o)(?!x)`: false, `(?!x)^\S\s?$`: false,
		`^o++rders(?!-)`: false, `^\w++s`: false, `^\Qamqx.\E(?!y)`: false, `^(o(?1)?)`: true,
	} {
		p := rmqtopology.Policy{Name: "p", Pattern: pattern, ApplyTo: "queues", Definition: topology.Arguments{"max-length": int64(5)}}
		testkit.Must(t, c.PutPolicy(t.Context(), vhost, p))
		policies, err := c.Policies(t.Context(), vhost)
		testkit.Must(t, err)
		queues, err := c.Queues(t.Context(), vhost)
		testkit.Must(t, err)
		for _, live := range queues {
			q := rmqtopology.Queue{Name: live.Name, Type: live.Type}
			applies, known := len(q.Policies(policies, "")) > 0, !policies[0].MayMatch(q)
			if known == unread || known && applies != (live.Policy == "p") {
				t.Errorf("%q on %q: applies %t, known %t; the broker says %q", pattern, live.Name, applies, known, live.Policy)
			}
		}
	}
}

func TestLivePolicies(t *testing.T) {
	t.Parallel()
	c, b, vhost := live(t, nil)
	for _, name := range []string{"orders", "a.b", "ü-漢", "a\tb", "(x)+", "a b", "a/b", strings.Repeat("x", rmqtopology.MaxNameBytes), "^a", `a\b`, "[z]", "\x7fx", `a"b`, "a$"} {
		q := rmqtopology.Queue{Name: name, Type: rmqtopology.Quorum, Arguments: topology.Arguments{rmqtopology.ArgQueueType: "quorum", rmqtopology.ArgMaxLength: int64(5), rmqtopology.ArgDeliveryLimit: int64(7)}}.ViaPolicy()
		testkit.Must(t, c.PutPolicy(t.Context(), vhost, *q.Policy))
		testkit.Must(t, c.CreateQueue(t.Context(), vhost, q))
		// The broker reports that the policy applies, whatever characters are in the name.
		queues, err := c.Queues(t.Context(), vhost)
		testkit.Must(t, err)
		at := slices.IndexFunc(queues, func(l LiveQueue) bool { return l.Name == name })
		if at < 0 || queues[at].Policy != q.Policy.Name {
			t.Errorf("queue %q has the policy %+v", name, queues[at])
		}
		policies, err := c.Policies(t.Context(), vhost)
		testkit.Must(t, err)
		if own := rmqtopology.OwnPolicy(name, policies); own == nil || !maps.Equal(own.Canonical(), q.Policy.Canonical()) || len(q.Policies(policies, "")) != 1 {
			t.Errorf("the policy of %q is %+v", name, own)
		}
		testkit.Must(t, c.DeleteQueue(t.Context(), vhost, name))
		testkit.Must(t, c.DeletePolicy(t.Context(), vhost, q.Policy.Name))
		testkit.Must(t, c.DeletePolicy(t.Context(), vhost, q.Policy.Name)) // it is gone
	}
	if left, err := c.Policies(t.Context(), vhost); err != nil || len(left) > 0 {
		t.Errorf("left are %v, %v", left, err)
	}
	invalid := rmqtopology.Policy{Name: "p", Pattern: "a", ApplyTo: "queues", Definition: topology.Arguments{"message-ttl": "soon"}}
	if err := c.PutPolicy(t.Context(), vhost, invalid); err == nil || !strings.Contains(err.Error(), `cannot create policy "p"`) || !strings.Contains(err.Error(), "is not a valid message TTL") {
		t.Error(err)
	}
	operator := rmqtopology.Policy{Name: "op", Operator: true}
	if err := c.PutPolicy(t.Context(), vhost, operator); err == nil || !strings.Contains(err.Error(), "as a policy") {
		t.Errorf("an operator policy is not refused as one: %v", err)
	}

	for tag, may := range map[string]bool{"management": false, "monitoring": false, "policymaker": true, "administrator": true} {
		user, password := rmqtest.User(t, b, vhost, ".*", ".*", ".*", tag)
		u := as(t, b, user, password)
		if got, err := u.MayWritePolicies(t.Context()); err != nil || got != may {
			t.Errorf("%s: %v, %v", tag, got, err)
		}
		p := rmqtopology.Policy{Name: "p", Pattern: "a", ApplyTo: "queues", Definition: topology.Arguments{"max-length": int64(1)}}
		for what, err := range map[string]error{"put": u.PutPolicy(t.Context(), vhost, p), "delete": u.DeletePolicy(t.Context(), vhost, "p")} {
			if may != (err == nil) || !may && (!errors.Is(err, ErrPermission) || !strings.Contains(err.Error(), `needs the user tag "policymaker"`)) {
				t.Errorf("%s as %s: %v", what, tag, err)
			}
		}
	}
}

// TestLivePoliciesOfAView: a write updates the view without listing the policies again.
func TestLivePoliciesOfAView(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	policy := func(name string, length int64) rmqtopology.Policy {
		return rmqtopology.Policy{Name: name, Pattern: "^" + name + "$", ApplyTo: "queues", Definition: topology.Arguments{"max-length": length}}
	}
	known := func(want ...string) {
		t.Helper()
		got, err := c.View().Policies(t.Context(), vhost)
		testkit.Must(t, err)
		var texts []string
		for _, p := range got {
			texts = append(texts, p.Name+topology.CanonicalJSON(p.Definition["max-length"]))
		}
		slices.Sort(texts)
		if !slices.Equal(texts, want) {
			t.Errorf("known are %q, want %q", texts, want)
		}
	}
	known()
	before := c.Requests()
	testkit.Must(t, c.PutPolicy(t.Context(), vhost, policy("a", 1)))
	first, err := c.View().Policies(t.Context(), vhost)
	testkit.Must(t, err)
	testkit.Must(t, c.PutPolicy(t.Context(), vhost, policy("b", 1)))
	testkit.Must(t, c.PutPolicy(t.Context(), vhost, policy("a", 2)))
	known("a2", "b1")
	testkit.Must(t, c.DeletePolicy(t.Context(), vhost, "a"))
	testkit.Must(t, c.DeletePolicy(t.Context(), vhost, "gone"))
	known("b1")
	if len(first) != 1 || first[0].Definition["max-length"] != int64(1) {
		t.Errorf("what was given out before changed: %v", first)
	}
	if n := c.Requests() - before; n > 6 { // five writes, and whether the vhost is readable
		t.Errorf("it took %d requests", n)
	}
	// After a failed write, the list is read again.
	if err := c.PutPolicy(t.Context(), vhost, rmqtopology.Policy{Name: "c", Pattern: "c", ApplyTo: "queues", Definition: topology.Arguments{"made-up": int64(1)}}); err == nil {
		t.Error("a policy that the broker does not know is made")
	}
	before = c.Requests()
	known("b1")
	if n := c.Requests() - before; n != 2 {
		t.Errorf("it took %d requests, want the two lists", n)
	}
}

// TestLiveDeadLetterRoutesOfOwnPolicies: a dead-letter route that a policy sets counts too.
func TestLiveDeadLetterRoutesOfOwnPolicies(t *testing.T) {
	t.Parallel()
	c, _, vhost := live(t, nil)
	hold := rmqtopology.Queue{Name: "orders-hold-5s", Type: rmqtopology.Quorum, Arguments: topology.Arguments{
		rmqtopology.ArgQueueType: "quorum", rmqtopology.ArgMessageTTL: int64(5000), rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: "orders",
	}}.ViaPolicy()
	work := rmqtopology.Queue{Name: "orders", Type: rmqtopology.Quorum, Arguments: topology.Arguments{
		rmqtopology.ArgQueueType: "quorum", rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: "orders-hold-5s",
	}}.ViaPolicy()
	for _, q := range []rmqtopology.Queue{hold, work} {
		testkit.Must(t, c.PutPolicy(t.Context(), vhost, *q.Policy))
		testkit.Must(t, c.CreateQueue(t.Context(), vhost, q))
	}
	if by, err := c.DeadLetterSources(t.Context(), vhost, "orders"); err != nil ||
		!slices.Equal(by, []string{"orders-hold-5s"}) {
		t.Errorf("pointed at by %q, %v", by, err)
	}
	m, settings, err := c.View().Follow(t.Context(), vhost)
	testkit.Must(t, err)
	if cycle := m.Cycle(settings, "orders-hold-5s"); len(cycle) != 2 {
		t.Errorf("the cycle is %q", cycle)
	}
	_, err = c.SafeDelete(t.Context(), SafeDelete{VHost: vhost, Queues: []string{"orders"}, RefuseDeadLetterTarget: true})
	if _, ok := errors.AsType[*DeadLetterTargetError](err); !ok {
		t.Errorf("deleted: %v", err)
	}
}

// TestLiveDelayThatChangesUnderMessages: a message keeps the TTL that the policy had when it came, and those behind it
// wait for it.
func TestLiveDelayThatChangesUnderMessages(t *testing.T) {
	t.Parallel()
	for _, kind := range []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			c, b, vhost := live(t, nil)
			makeQueue(t, c, vhost, "home", rmqtopology.Classic, nil)
			hold := func(ttl int64) {
				t.Helper()
				q := rmqtopology.Queue{Name: "hold", Type: kind, Arguments: topology.Arguments{
					rmqtopology.ArgQueueType: string(kind), rmqtopology.ArgMessageTTL: ttl, rmqtopology.ArgDeadLetterExchange: "", rmqtopology.ArgDeadLetterKey: "home",
				}}.ViaPolicy()
				testkit.Must(t, c.PutPolicy(t.Context(), vhost, *q.Policy))
				testkit.Must(t, c.CreateQueue(t.Context(), vhost, q))
			}
			hold(1500)
			came := time.Now()
			rmqtest.Publish(t, b, vhost, "", "hold", amqp091.Publishing{Body: []byte("first")})
			hold(600_000) // WaitDepth gives up long before a message with this TTL expires
			rmqtest.WaitDepth(t, b, vhost, "home", 1)
			if away := time.Since(came); away < time.Second {
				t.Errorf("after the TTL was raised the message came home after %s and not after 1.5s", away)
			}
			hold(3000)
			came = time.Now()
			rmqtest.Publish(t, b, vhost, "", "hold", amqp091.Publishing{Body: []byte("second")})
			hold(100)
			rmqtest.Publish(t, b, vhost, "", "hold", amqp091.Publishing{Body: []byte("third")})
			rmqtest.WaitDepth(t, b, vhost, "home", 3)
			if away := time.Since(came); away < 2500*time.Millisecond {
				t.Errorf("after the TTL was lowered the messages came home after %s and not after 3s", away)
			}
		})
	}
}
