package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

var namesHelp = `NAME is a queue or a topic, and its topology is discovered from the broker. It is looked up in the
RabbitMQ vhost that --vhost names, or on the broker that ` + selectorList() + ` selects.
The URL or ARN of an SQS queue needs no flag. Neither does the only configured broker. If a file of
that name exists, it is read as a manifest instead.`

// discoveryScope holds the flags that say where queue and topic names are looked up, and the results of discovery. A
// place is a vhost, a region, or another broker's equivalent.
type discoveryScope struct {
	vhost, prefix string

	// places caches discovery for the names of one command line.
	places map[ops.Place]ops.Discovered
	// coversAllTopics says that the command has no arguments, and covers every topic of a place. The field latest then
	// holds the most recent discovery of that place.
	coversAllTopics bool
	latest          ops.Discovered
}

// addDiscoveryFlags adds the flags of a command that discovers topics. They include the connection flags.
func (a *app) addDiscoveryFlags(cmd *cobra.Command) *cobra.Command {
	f := cmd.Flags()
	a.addConnectionFlags(cmd)
	f.StringVar(&a.scope.vhost, "vhost", "",
		"the RabbitMQ vhost to discover (default: "+envVHost+", the vhost of "+envAMQPURL+", or /)")
	a.addSelectors(cmd, "discover")
	for _, k := range opsbrokers.Kinds {
		f.Lookup(k.Name).Usage += "; --" + k.Flags[0].Name + " implies it"
	}
	return cmd
}

// hasPlaceFlag reports whether a flag says explicitly where names are looked up.
func (a *app) hasPlaceFlag() bool { return a.scope.vhost != "" || len(a.selectedKinds()) > 0 }

// place returns the vhost, region or account that the flags or the environment select.
func (a *app) place() (ops.Place, error) {
	kinds := a.chosenKinds()
	switch {
	case len(kinds) > 0 && a.scope.vhost != "":
		return ops.Place{}, usagef("--vhost and --%s cannot be combined: pass only one", kinds[0].Name)
	case len(kinds) > 1:
		return ops.Place{}, usagef(
			"two brokers in the flags or the environment cannot be combined: pass either --%s or --%s",
			kinds[0].Name, kinds[1].Name)
	case len(kinds) == 1:
		return ops.Place{Broker: kinds[0].Name, Scope: a.flag(kinds[0].ScopeFlag)}, nil
	case a.scope.prefix != "":
		return ops.Place{}, errPrefixAlone()
	}
	// Ignore an invalid URL here, because it is reported when the command connects.
	appURI, _ := amqp091.ParseURI(os.Getenv(envAMQPURL))
	vhost := cmp.Or(a.scope.vhost, os.Getenv(envVHost), appURI.Vhost, rmqtopology.DefaultVHost)
	return ops.Place{Broker: rmqtopology.Name, Scope: vhost}, nil
}

// isFile reports whether an argument is a manifest file, or the path of a directory. A missing .json file counts as a
// file too, unless a flag names a place.
func (a *app) isFile(arg string) bool {
	info, err := os.Stat(arg)
	if err == nil && (!info.IsDir() || filepath.Base(arg) != arg) || arg == "-" || errors.Is(err, fs.ErrPermission) {
		return true
	}
	return strings.HasSuffix(arg, ".json") && !a.hasPlaceFlag()
}

// isManifests is [app.isFile] for a command that takes several manifests. A directory's bare name may be a topic's name
// too. It counts if it has a manifest, and no flag names a place.
func (a *app) isManifests(arg string) bool {
	return a.isFile(arg) || !a.hasPlaceFlag() && slices.ContainsFunc(expand(arg), func(name string) bool {
		raw, _ := readPath(name, atMost(maxStateSize))
		sources, _ := findManifests(raw)
		return slices.ContainsFunc(sources, func(s source) bool { return s.topic() != "" })
	})
}

// directoryError returns a usage error if an argument was taken for a name, but is a directory of manifests.
func (a *app) directoryError(arg string) error {
	if !a.isManifests(arg) {
		return nil
	}
	return usagef("%q is a directory: write %s to use its manifests; to select a queue or topic by its name, pass %s",
		arg, sanitize(ops.ShellQuote(arg+"/")), selectorList("--vhost"))
}

// confirmName checks that an argument that is not a file is meant as a queue or topic name. Otherwise, a script whose
// manifest file is missing could change a topic that has the file's name. The argument counts as a name only if a flag
// selects a place, if it is a URL or ARN, or if the user confirms it.
func (a *app) confirmName(ctx context.Context, arg string) error {
	if _, isAddress := opsbrokers.Locate(arg); isAddress || a.hasPlaceFlag() || a.isFile(arg) {
		return nil
	}
	if isTerminal(a.std.In) {
		name, _, err := a.lookup(ctx, arg)
		if err != nil {
			return cmp.Or(a.directoryError(arg), err)
		}
		question := fmt.Sprintf("%q is not a file. Use the queue or topic of that name in %s?",
			arg, sanitize(a.scope.places[name.Place].Location))
		if ok, err := a.confirm(ctx, question, ""); ok || err != nil {
			return err
		}
	}
	if err := a.directoryError(arg); err != nil {
		return err
	}
	_, err := a.readFile(ctx, arg)
	return fmt.Errorf("%w; to change the messages of a queue or topic by its name, pass %s",
		cmp.Or(err, fs.ErrNotExist), selectorList("--vhost"))
}

// lookup finds the topics that a name belongs to. It caches the discovery of their place.
func (a *app) lookup(ctx context.Context, arg string) (name ops.Name, topics []topology.Manifest, err error) {
	name, isAddress := opsbrokers.Locate(arg)
	if !isAddress || a.scope.vhost != "" {
		name = ops.Name{Text: arg}
		if name.Place, err = a.place(); err != nil {
			return name, nil, err
		}
	}
	discovery, isCached := a.scope.places[name.Place]
	if !isCached || discovery.IsPartial {
		a.useBrokers(name.Place.Broker)
		discovery, err = a.brokers.Discover(ctx, name.Place)
		if denied, ok := errors.AsType[*ops.ListDeniedError](err); ok {
			discovery, err = denied.Find(ctx, name.Text)
		}
		if err != nil {
			return name, nil, fmt.Errorf("%q is not a file, and the broker cannot be searched for it: %w", arg, err)
		}
		if a.scope.places == nil {
			a.scope.places = map[ops.Place]ops.Discovered{}
		}
		a.scope.places[name.Place] = discovery
	}
	if a.selector.group != "" {
		// One group's work queue can have the topic's name, and would hide the other groups.
		isOther := func(m topology.Manifest) bool { return m.Topic != arg || !a.selector.matches(m) }
		if topics = slices.DeleteFunc(slices.Clone(discovery.Manifests), isOther); len(topics) > 0 {
			return name, topics, nil
		}
	}
	if topics, err = discovery.Topics(name); err == nil {
		topics, err = a.filterByTopic(topics)
	}
	return name, topics, err
}

// filterByTopic applies --topic and --consumer-group to discovered topics.
func (a *app) filterByTopic(topics []topology.Manifest) ([]topology.Manifest, error) {
	if a.selector.isEmpty() {
		return topics, nil
	}
	topics = slices.DeleteFunc(slices.Clone(topics), func(m topology.Manifest) bool { return !a.selector.matches(m) })
	if len(topics) == 0 {
		return nil, usagef("%s matches no discovered topic: run redeliver status without it to list them", a.selector)
	}
	return topics, nil
}

// topics returns the manifests in the files among the arguments, followed by the topics of the names.
func (a *app) topics(ctx context.Context, args []string) (out []topology.Manifest, err error) {
	files := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !a.isManifests(arg) })
	if len(files) > 0 {
		if out, err = a.manifests(ctx, files); err != nil {
			return nil, err
		}
	}
	if err := a.checkPlace(out...); err != nil {
		return nil, err
	}
	for _, arg := range args {
		if slices.Contains(files, arg) {
			continue
		}
		_, topics, err := a.lookup(ctx, arg)
		if err != nil {
			return nil, err
		}
		for _, m := range topics {
			if !slices.ContainsFunc(out, func(existing topology.Manifest) bool { return existing.Discovery == m.Discovery }) {
				out = append(out, m)
			}
		}
	}
	return out, nil
}

// checkPlace refuses a manifest that contradicts --vhost or a flag that selects a broker.
func (a *app) checkPlace(manifests ...topology.Manifest) error {
	for _, m := range manifests {
		isOtherBroker := func(k opsbrokers.Kind) bool { return brokers.All.Require(m, k.Name) != nil }
		if a.scope.vhost != "" && m.VHost != a.scope.vhost || slices.ContainsFunc(a.selectedKinds(), isOtherBroker) {
			return usagef("the manifest of topic %q is not for the place that %s selects: "+
				"remove the flag, or pass a name that is not a file", m.Topic, selectorList("--vhost"))
		}
	}
	return nil
}

// failedQueueManifest returns the manifest through which a command operates on a dead-letter or parked queue.
func (a *app) failedQueueManifest(ctx context.Context, kind failedQueueKind, arg string) (topology.Manifest, error) {
	if a.isFile(arg) {
		m, err := a.manifest(ctx, arg)
		return m, cmp.Or(err, a.checkPlace(m), a.checkGroupIsExact(kind.role, m))
	}
	name, topics, err := a.lookup(ctx, arg)
	if err != nil {
		return topology.Manifest{}, cmp.Or(a.unlinkedTopicError(name), a.directoryError(arg), err)
	}
	m, err := a.scope.places[name.Place].FailureQueueManifest(name.Text, topics, kind.role)
	if err != nil || a.selector.isEmpty() || !m.Discovery.WholeQueue || len(topics[0].WorkQueues()) == 0 {
		return m, err
	}
	// The name selects a whole queue, and --topic narrows it. Return that topic's manifest, which selects only its
	// messages.
	if len(topics) > 1 {
		problem := fmt.Sprintf("%s matches %d topics of queue %q", a.selector, len(topics), name.Text)
		if a.selector.group != "" {
			return m, usagef("%s: select one of them:%s", problem, listSelectors(topics))
		}
		a.logf("%s, and only the first is used: add --consumer-group to select another", problem)
	}
	if q, err := ops.FailedQueue(topics[0], kind.role); err != nil || q.Name != name.Text {
		return m, usagef("queue %q is not the %s of topic %q: remove %s", name.Text, kind.noun, topics[0].Topic, a.selector)
	}
	return topics[0], nil
}

// unlinkedTopicError returns a usage error if the topic in --topic exists, but discovery found no route from it to the
// named queue. Otherwise it returns nil.
func (a *app) unlinkedTopicError(name ops.Name) error {
	discovery := a.scope.places[name.Place]
	index := slices.IndexFunc(discovery.Manifests, func(m topology.Manifest) bool {
		return m.Topic == a.selector.topic && a.selector.matches(m) && len(m.WorkQueues()) > 0
	})
	if queueTopics, _ := discovery.Topics(name); index < 0 || len(queueTopics) == 0 {
		return nil
	}
	var queues []string
	for _, q := range discovery.Manifests[index].WorkQueues() {
		queues = append(queues, q.Name)
	}
	return usagef("no route links topic %q to queue %q: replace --topic with --where %s",
		a.selector.topic, name.Text, ops.ShellQuote(ops.InQueues(queues...)))
}

// logDiscoveryNotes names the queues that discovery could not read.
func (a *app) logDiscoveryNotes() {
	for _, note := range a.scope.latest.AllNotes() {
		a.logf("not checked: %s", sanitize(note))
	}
}
