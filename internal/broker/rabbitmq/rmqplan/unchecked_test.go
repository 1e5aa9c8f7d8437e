package rmqplan

import (
	"errors"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestUnknownValues(t *testing.T) {
	t.Parallel()
	queues, unknown := []string{"q", "r"}, []string{"name", "retry"}
	routes := func(convention topology.Convention, isApplying bool) Findings {
		e := Edit{Resource: Resource{Convention: convention}, Topic: &TopicEdit{}}
		return e.Judge(EditFacts{Facts: Facts{IsApplying: isApplying}})
	}

	rules{
		`Warning: The routes were not checked`: {
			routes(topology.Custom, false), routes(topology.Custom, true), routes(topology.Redeliver, false),
		},
		`Warning[name]: Queue "q" may have to be recreated|depends on name,`: {
			checkUnknownInputs(queues, unknown), checkUnknownInputs(queues, nil), checkUnknownInputs(nil, unknown),
		},
	}.check(t)
}

func TestGaps(t *testing.T) {
	t.Parallel()
	down := errors.New("down")
	for want, gaps := range map[string]Gaps{
		"": {},
		"Warning: The plan was not checked|Down.":                         {Unread: down},
		`Warning: Vhost "v" does not exist`:                               {Unread: down, MissingVHost: "v"},
		`Warning: Parts of the plan were not checked|may not change "q".`: {Denied: `change "q"`},
		"Error: The endpoints belong to different brokers":                {Unread: down, IsTwoClusters: true},
		"Error: The broker is not RabbitMQ":                               {Unread: down, IsOtherBroker: true},
	} {
		expect(t, "gaps", gaps.Check(), want)
	}
}
