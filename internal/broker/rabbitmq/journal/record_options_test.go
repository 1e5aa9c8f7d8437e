package journal

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
)

func TestOptionsThatAreNotStoredKeepARecordValid(t *testing.T) {
	t.Parallel()
	for _, options := range []rmqplan.Options{{WasBound: true}, {DeadLetterQueue: "failed"}, {HasRetryLoop: true}} {
		step := rmqplan.Step{Kind: rmqplan.Move, From: "old", To: "new", Options: options}
		if _, isValid := parseRecord(record(step)); !isValid {
			t.Errorf("a later run ignores a step with the options %+v", options)
		}
	}
}
