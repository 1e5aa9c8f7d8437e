package migration

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// BindingsChangedError says that another client changed the bindings of the switch or the branch, the two fanout
// exchanges through which a migration reroutes messages. The migration stops without a rollback, which would need the
// same bindings.
type BindingsChangedError struct {
	// Exchange routes to To, and should route to Want.
	Exchange string
	To       []string
	Want     string
}

func (e *BindingsChangedError) Error() string {
	targets := "nowhere"
	if len(e.To) > 0 {
		targets = "to " + strings.Join(e.To, " and to ")
	}
	return fmt.Sprintf("exchange %q routes %s, but the migration needs it to route only to %s. Another client changed its bindings, "+
		"so the migration stopped to avoid losing or duplicating messages. "+
		"Remove the extra bindings, and apply again to resume", e.Exchange, targets, e.Want)
}

// routesTo reports whether an exchange routes to the migrated queue, and to the temporary queue (in a rename, the old
// queue). Any other destination is a [BindingsChangedError].
func (m *run) routesTo(ctx context.Context, exchange string) (toQueue, toTemp bool, err error) {
	targets, err := m.destinations(ctx, exchange)
	if err != nil {
		return false, false, err
	}
	queue, temp := describeQueue(m.Queue.Name), describeQueue(m.names.TempQueue.Name)
	for _, d := range targets {
		if d != queue && d != temp {
			return false, false, &BindingsChangedError{Exchange: exchange, To: targets, Want: queue + " or " + temp}
		}
	}
	return slices.Contains(targets, queue), slices.Contains(targets, temp), nil
}

// verifyRoutes refuses a move unless every moved or new message reaches exactly one of the two queues.
func (m *run) verifyRoutes(ctx context.Context, from string) error {
	toQueue, toTemp, err := m.routesTo(ctx, m.names.Switch)
	switch {
	case err != nil:
		return err
	case toQueue && toTemp:
		return &BindingsChangedError{
			Exchange: m.names.Switch,
			To:       []string{describeQueue(m.Queue.Name), describeQueue(m.names.TempQueue.Name)},
			Want:     "one of them",
		}
	default:
		return m.verifyBranch(ctx, from)
	}
}

// verifyBranch checks that the branch routes only to the queue that messages are moved to. The parameter from names the
// queue that they leave.
func (m *run) verifyBranch(ctx context.Context, from string) error {
	other := m.names.TempQueue.Name
	if from == other || from == m.names.Spill {
		other = m.Queue.Name
	}
	targets, err := m.destinations(ctx, m.names.Branch)
	if want := describeQueue(other); err == nil && !slices.Equal(targets, []string{want}) {
		return &BindingsChangedError{Exchange: m.names.Branch, To: targets, Want: want}
	}
	return err
}

// destinations describes the destinations of an exchange's bindings.
func (m *run) destinations(ctx context.Context, exchange string) ([]string, error) {
	bindings, err := m.Client.BindingsFrom(ctx, m.VHost, exchange)
	var targets []string
	for _, b := range bindings {
		d := describeQueue(b.Destination)
		if b.DestinationType == rmqtopology.BindingToExchange {
			d = fmt.Sprintf("exchange %q", b.Destination)
		}
		if !slices.Contains(targets, d) {
			targets = append(targets, d)
		}
	}
	return targets, err
}

func describeQueue(name string) string { return fmt.Sprintf("queue %q", name) }
