package rmqops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/adopt"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/rmqdiscover"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// WriteConfig reads a live vhost and writes its configuration.
func WriteConfig(ctx context.Context, broker *Broker, vhost string, o importconfig.Options) (*importconfig.File, error) {
	if _, err := o.SelectConventions(topology.ConventionsAndCustom(), "RabbitMQ"); err != nil {
		return nil, err
	}
	client, err := broker.Admin(ctx)
	if err != nil {
		return nil, err
	}
	// Check that the vhost exists, because Snapshot would return an empty result for a missing vhost.
	if client.VHostGone(ctx, vhost) {
		return nil, fmt.Errorf("vhost %q does not exist", vhost)
	}
	snapshot, err := client.Snapshot(ctx, vhost)
	if err != nil {
		return nil, err
	}
	return WriteSnapshotConfig([]definitions.Snapshot{snapshot}, o)
}

// WriteSnapshotConfig writes one configuration for one or more vhosts. A snapshot without a vhost name stands for the
// default vhost.
func WriteSnapshotConfig(vhosts []definitions.Snapshot, o importconfig.Options) (*importconfig.File, error) {
	conventions, err := o.SelectConventions(topology.ConventionsAndCustom(), "RabbitMQ")
	if err != nil {
		return nil, err
	}
	file := importconfig.NewFile()
	file.Unread = "the vhost's own settings, users, permissions, limits, shovels and federation"
	var names []string
	for _, s := range vhosts {
		s.VHost = cmp.Or(s.VHost, rmqtopology.DefaultVHost)
		firstSkipped := len(file.Skipped)
		w := &configWriter{
			File: file, index: rmqdiscover.NewIndex(s), custom: adopt.New(s),
			policies:  routes.New(routes.VHost{Policies: s.Policies}),
			addresses: map[destination]address{}, isManaged: map[destination]bool{}, policyLabels: map[string]string{},
		}
		w.writeVHost(conventions, o.Group)
		for i := firstSkipped; i < len(file.Skipped) && len(vhosts) > 1; i++ {
			file.Skipped[i].VHost = s.VHost
		}
		names = append(names, s.VHost)
	}
	file.Location, file.Place = "vhosts "+topology.QuotedList(names), map[string]any{"vhosts": names}
	if len(names) == 1 {
		file.Location, file.Place["vhost"] = fmt.Sprintf("vhost %q", names[0]), names[0]
	}
	return file, nil
}

// configWriter writes the configuration of one vhost.
type configWriter struct {
	*importconfig.File
	index *rmqdiscover.Index
	// custom describes the queues for import under the custom convention, which keeps their names and arguments. It
	// infers each queue's role from the vhost's routes.
	custom *adopt.VHost
	// isManaged holds the queues and exchanges that the configuration manages. addresses holds the resources whose name
	// attribute other resources can refer to.
	isManaged map[destination]bool
	addresses map[destination]address
	// The field policies looks up the policies that match a queue. policyLabels maps a policy's name to the name of its
	// Terraform resource.
	policies     *routes.Map
	policyLabels map[string]string
	// bindings are those that the configuration manages.
	bindings []rmqtopology.Binding
}

// destination is a queue or an exchange.
type destination struct {
	name       string
	isExchange bool
}

func destinationOf(b rmqtopology.Binding) destination {
	return destination{b.Destination, b.DestinationType == rmqtopology.BindingToExchange}
}

// fitsConvention reports whether a topic can be imported under its naming convention, and adds a note if drift prevents
// that.
func (w *configWriter) fitsConvention(t rmqdiscover.Topic) bool {
	fitsConvention, drift := w.index.Fit(t, w.custom)
	if drift != "" {
		w.Note(t.Topic, "it is imported as custom, because it differs from the %s convention: %s. To keep that convention, "+
			"pass --convention %s. The plan then repairs the difference, unless a policy causes it",
			t.Convention, drift, t.Convention)
	}
	return fitsConvention
}

// address is a resource's type and name.
type address struct{ kind, label string }

func (w *configWriter) writeVHost(conventions []topology.Convention, group string) {
	withCustom := slices.Contains(conventions, topology.Custom)
	namingConventions := slices.DeleteFunc(slices.Clone(conventions), func(c topology.Convention) bool {
		return c == topology.Custom
	})
	for _, r := range w.index.Topics(namingConventions, group, func(r rmqdiscover.Topic) bool {
		return !withCustom || w.fitsConvention(r)
	}) {
		w.writeTopic(r)
		w.Topics = append(w.Topics, r.Topic)
	}
	var customNames []string
	for _, q := range w.index.Queues {
		switch reason := w.queueSkipReason(q.Name); {
		case w.isManaged[destination{name: q.Name}]:
			w.Adopted = append(w.Adopted, q.Name)
		case reason != "":
			w.Skip(q.Name, reason)
		case !withCustom:
			w.Skip(q.Name, "it follows none of the chosen conventions; add custom to --convention")
		default:
			customNames = append(customNames, q.Name)
		}
	}
	w.writeCustomQueues(customNames)
	w.writePolicies(withCustom)
	w.noteSkippedExchanges()
	w.noteSkippedBindings()
}
