package migration

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// BindingsChangedError says that another client changed the bindings of the switch or the branch. The run stops without
// a rollback, which would need the same bindings.
type BindingsChangedError struct {
	// Exchange routes to To, and should route to Want.
	Exchange string
	To       []string
	Want     string
}

func (e *BindingsChangedError) Error() string {
	to := "nowhere"
	if len(e.To) > 0 {
		to = "to " + strings.Join(e.To, " and to ")
	}
	return fmt.Sprintf("exchange %q routes %s, but the migration needs it to route only to %s. Another client changed its bindings, "+
		"so the migration stopped to avoid losing or duplicating messages. Remove the extra bindings, and apply again to resume", e.Exchange, to, e.Want)
}

// routesTo reports which of the two queues an exchange routes to. Any other destination is a [BindingsChangedError].
func (m *run) routesTo(ctx context.Context, exchange string) (toQueue, toTemp bool, err error) {
	to, err := m.destinations(ctx, exchange)
	if err != nil {
		return false, false, err
	}
	queue, temp := queueNamed(m.Queue.Name), queueNamed(m.names.Queue.Name)
	for _, d := range to {
		if d != queue && d != temp {
			return false, false, &BindingsChangedError{Exchange: exchange, To: to, Want: queue + " or " + temp}
		}
	}
	return slices.Contains(to, queue), slices.Contains(to, temp), nil
}

// verifyRoutes refuses a move unless every moved or new message reaches exactly one of the two queues.
func (m *run) verifyRoutes(ctx context.Context, from string) error {
	toQueue, toTemp, err := m.routesTo(ctx, m.names.Switch)
	switch {
	case err != nil:
		return err
	case toQueue && toTemp:
		return &BindingsChangedError{Exchange: m.names.Switch, To: []string{queueNamed(m.Queue.Name), queueNamed(m.names.Queue.Name)}, Want: "one of them"}
	default:
		return m.verifyBranch(ctx, from)
	}
}

// verifyBranch refuses a move unless the branch routes only to the other queue.
func (m *run) verifyBranch(ctx context.Context, from string) error {
	other := m.names.Queue.Name
	if from == other {
		other = m.Queue.Name
	}
	to, err := m.destinations(ctx, m.names.Branch)
	if want := queueNamed(other); err == nil && !slices.Equal(to, []string{want}) {
		return &BindingsChangedError{Exchange: m.names.Branch, To: to, Want: want}
	}
	return err
}

// destinations describes the destinations of an exchange's bindings.
func (m *run) destinations(ctx context.Context, exchange string) ([]string, error) {
	bindings, err := m.Client.BindingsFrom(ctx, m.VHost, exchange)
	var to []string
	for _, b := range bindings {
		d := queueNamed(b.Destination)
		if b.DestinationType == rmqtopology.BindingToExchange {
			d = fmt.Sprintf("exchange %q", b.Destination)
		}
		if !slices.Contains(to, d) {
			to = append(to, d)
		}
	}
	return to, err
}

func queueNamed(name string) string { return fmt.Sprintf("queue %q", name) }
