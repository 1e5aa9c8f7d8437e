package journal

import (
	"encoding/json"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// stepKey identifies the step's object. Steps with the same key contradict each other, so the journal keeps only the
// latest.
func stepKey(s rmqplan.Step) string {
	switch s.Kind {
	case rmqplan.Unbind:
		return "binding " + s.Binding.Key()
	case rmqplan.NewQueue, rmqplan.NewExchange:
		return string(s.Kind) + " " + s.To
	default:
		return s.Object()
	}
}

// record returns the exchange that stores the step. Its name starts with that of the step's object, so only a user with
// permissions on such names can add a step for it.
func record(s rmqplan.Step) (name string, arguments topology.Arguments) {
	text, _ := json.Marshal(s) // every field can be encoded
	return rmqtopology.StepRecord(s.Name(), string(text))
}

// RecordName returns the name of the exchange that stores the step.
func RecordName(s rmqplan.Step) string {
	name, _ := record(s)
	return name
}

// parseRecord returns the step that an exchange stores. It returns false for other exchanges, and for steps that this
// version does not know.
func parseRecord(name string, arguments topology.Arguments) (rmqplan.Step, bool) {
	var s rmqplan.Step
	text := rmqtopology.RecordedStep(arguments)
	if text == "" || json.Unmarshal([]byte(text), &s) != nil {
		return rmqplan.Step{}, false
	}
	named := []rmqplan.Kind{rmqplan.NewQueue, rmqplan.NewExchange, rmqplan.Update, rmqplan.Move, rmqplan.Rename}
	valid := s.Kind == rmqplan.Unbind && s.Binding != nil || slices.Contains(named, s.Kind) && s.From != "" && s.To != ""
	return s, valid && RecordName(s) == name
}

// KeptNames returns the moves, among the records in a vhost's exchanges, that keep their old queues.
func KeptNames(exchanges []rmqadmin.LiveExchange) (steps []rmqplan.Step) {
	for _, e := range exchanges {
		if s, ok := parseRecord(e.Name, e.Arguments); ok && s.Options.KeepsName {
			steps = append(steps, s)
		}
	}
	return steps
}
