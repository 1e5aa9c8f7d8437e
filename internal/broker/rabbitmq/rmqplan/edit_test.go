package rmqplan

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// judgeChange judges a change whose steps all have these facts. The configuration before it was applied.
func judgeChange(live, applied, after rmqtopology.Objects, facts StepFacts) Findings {
	c := changeOf(live, after)
	c.Applied = applied.Queues
	c.KeepsBacklog = true

	f := ChangeFacts{Steps: slices.Concat(c.UpdateSteps(), c.MoveSteps(nil)), StepFacts: map[string]StepFacts{}}
	for _, s := range f.Steps {
		f.StepFacts[s.From] = facts
	}

	e := Edit{Change: &c}
	return e.Judge(EditFacts{Change: f})
}

func limitedTo(limit int64, objects rmqtopology.Objects) rmqtopology.Objects {
	for _, q := range objects.Queues {
		q.Arguments["x-max-length"] = limit
	}
	return objects
}

func TestOnlyDriftIsToldToIgnoreTheArgument(t *testing.T) {
	t.Parallel()
	plain, limited := ladder(5), limitedTo(9, ladder(5))
	refused := StepFacts{Err: errors.New("busy")}

	for name, test := range map[string]struct {
		found   Findings
		want    string
		isDrift bool
	}{
		"an edit":        {judgeChange(plain, plain, limited, StepFacts{}), "Warning[arguments]: A hold queue will", false},
		"a refused edit": {judgeChange(plain, plain, limited, refused), `Error: Queue "5" cannot be migrated|Busy.`, false},
		"drift":          {judgeChange(limited, plain, plain, StepFacts{}), "Warning[arguments]: A hold queue will", true},
		"a refused repair": {
			judgeChange(limited, plain, plain, refused), `Error: Queue "5" cannot be migrated|Busy.|x-max-length is 9`, true,
		},
	} {
		expect(t, name, test.found, test.want)
		if advises := strings.Contains(test.found.Fold()[0].Effect, "ignore_arguments"); advises != test.isDrift {
			t.Errorf("%s: advises ignore_arguments is %t", name, advises)
		}
	}
}

func TestALadderHasOneWarningForAllItsQueues(t *testing.T) {
	t.Parallel()
	old := ladder(5, 30, 60)

	expect(t, "moved", judgeChange(old, old, ladder(6, 31, 61), StepFacts{}),
		`Warning: A hold queue moves|"5" moves to "6"|"30" moves to "31"|"60" moves to "61"`)
	expect(t, "recreated", judgeChange(old, old, limitedTo(9, ladder(5, 30, 60)), StepFacts{}),
		`Warning[arguments]: A hold queue will be recreated|Queue "5"|The same holds for 2 more: "30", "60".`)
}

// A plan that fails shows no diff, and max_retries does not look like an argument of the queue.
func TestAnEditOfRetriesSaysHowToKeepTheQueue(t *testing.T) {
	t.Parallel()
	build := func(retries, limit int) (rmqtopology.Spec, rmqtopology.Objects) {
		spec := rmqtopology.Spec{Topic: "t", DeadLetterQueue: "t-dlq", DeliveryLimit: limit}
		spec.Retry.MaxRetries = retries
		spec.Retry.Delays = []time.Duration{time.Second}
		objects, err := spec.BuildWorkQueue()
		if err != nil {
			t.Fatal(err)
		}
		return spec, objects
	}

	for name, test := range map[string]struct {
		from, to, limit int
		err             error
		want            string
	}{
		"raised, and refused": {
			10, 60, 0, errors.New("busy"),
			"Error: Queue|Busy.|x-delivery-limit|set delivery_limit = 50, and max_retries to 40 or less.",
		},
		"lowered, and refused": {60, 3, 0, errors.New("busy"), "Error: Queue|x-delivery-limit|set delivery_limit = 100."},
		"lowered":              {60, 3, 0, nil, "Warning[arguments]: A work queue will|set delivery_limit = 100."},
		"the limit itself":     {60, 3, 20, nil, "Warning[arguments]: A work queue will"},
	} {
		_, before := build(test.from, 0)
		spec, after := build(test.to, test.limit)

		c := changeOf(before, after)
		c.Applied = before.Queues
		c.KeepsBacklog = true
		e := Edit{Spec: &spec, Change: &c}
		facts := ChangeFacts{Steps: c.UpdateSteps(), StepFacts: map[string]StepFacts{"t": {Err: test.err}}}
		found := e.Judge(EditFacts{Change: facts})

		expect(t, name, found, test.want)
		if advises := strings.Contains(found.Fold()[0].Effect, "set delivery_limit"); advises != (test.limit == 0) {
			t.Errorf("%s: advises delivery_limit is %t", name, advises)
		}
	}
}
