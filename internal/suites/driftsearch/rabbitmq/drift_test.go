package rabbitmq

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

type (
	change = driftsearch.Change[*vhost]
	step   = driftsearch.Step[*vhost]
	topic  = driftsearch.Topic
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

func TestDrift(t *testing.T) {
	t.Parallel()
	broker := rmqtest.Shared(t)
	settings := settingsOf(t, broker)

	changes := slices.Concat(
		argumentChanges(broker, settings), typeChanges(broker), policyChanges(settings), exchangeChanges(),
		bindingChanges(), deletions(), consumerChanges(), wrongKeyChanges(), conventionChanges(), importChanges(),
		tieChanges(), fullQueueChanges(),
	)
	if testtier.IsFull() {
		const topicsAtOnce = 60 // a small node is slow with many hundreds of quorum queues
		for i := topicsAtOnce; i < len(changes); i++ {
			changes[i].Workspace = fmt.Sprint("part", i/topicsAtOnce)
		}
	}

	const ofFederation = "it needs the federation plugin, and the tests' brokers have no upstream"
	driftsearch.Run(t, driftsearch.Driver[*vhost]{
		Name:      "RabbitMQ",
		Open:      func(t *testing.T) *vhost { return openVHost(t, broker) },
		Resources: standard.with(work),
		Settings:  settings,
		Exempt: map[string]string{
			"policy federation-upstream":     ofFederation,
			"policy federation-upstream-set": ofFederation,
			"operator policy overflow":       "the form offers it, but not every series accepts it",
		},
		Changes: changes,
		Sample:  16,
	})
}

var formLink = regexp.MustCompile(`field="(\w+)"\s+key="([^"]+)"`)

// settingsOf returns what the management UI offers, such as "argument x-expires" and "operator policy expires".
func settingsOf(t *testing.T, broker *rmqtest.Broker) (settings []string) {
	templates := []string{"queues", "exchanges", "policies"}
	for _, kind := range []string{"classic", "quorum", "stream"} { // older series lack these
		for _, form := range []string{"arguments", "user-policy-arguments", "operator-policy-arguments"} {
			templates = append(templates, kind+"-queue-"+form)
		}
	}

	places := map[string]string{"arguments": "argument", "definition": userPolicy, "definitionop": operatorPolicy}
	for _, name := range templates {
		_, text := rmqtest.Request(t, broker, http.MethodGet, "/js/tmpl/"+name+".ejs", nil)
		for _, link := range formLink.FindAllStringSubmatch(string(text), -1) {
			settings = append(settings, places[link[1]]+" "+link[2])
		}
	}

	for _, usual := range []string{"argument x-expires", "policy expires", "operator policy expires"} {
		if !slices.Contains(settings, usual) {
			t.Fatalf("the forms of the management UI have moved: found no %s among %q", usual, settings)
		}
	}
	slices.Sort(settings)
	return slices.Compact(settings)
}
