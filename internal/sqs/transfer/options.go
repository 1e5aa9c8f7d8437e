package transfer

import (
	"errors"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
)

// Queue is where a queue is.
type Queue struct{ Name, URL, ARN string }

// Options say what is moved where.
type Options struct {
	// Client makes the requests.
	Client *sqs.Client
	// Source is the queue that messages are taken from, and Target the one they go to.
	Source, Target Queue
	// FIFO says that the target is a FIFO queue.
	FIFO bool
	// Limit is how many messages are moved at most; 0 is as many as there are.
	Limit int
	// Own, where it is set, says which messages are the topic's. The others stay, and Filter does not see them.
	Own func(*types.Message) bool
	// Filter, where it is set, says which messages are moved. The others stay.
	Filter func(*types.Message) bool
	// Discard deletes the messages and sends none.
	Discard bool
	// Without are the names of attributes that a copy does not have.
	Without []string
	// DryRun looks at the messages and sends none. Moved is then how many would be.
	DryRun bool
	// Rate is how many messages are moved in a second at most; 0 is no limit.
	Rate float64
	// Progress, where it is set, is told a few times in a second how far the run is. The run waits for it.
	Progress func(transfer.Report)
	// System are the system attributes that Filter looks at.
	System []types.MessageSystemAttributeName
}

// Native says whether the service's own move can do what the options ask for. The source is a dead-letter queue.
func (o Options) Native() bool {
	return o.Limit == 0 && o.Filter == nil && !o.DryRun && (o.Rate == 0 || o.Rate >= 1 && o.Rate <= maxTaskRate && o.Rate == float64(int(o.Rate)))
}

func (o Options) validate() error {
	err := transfer.ValidatePace(o.Limit, o.Rate)
	if err == nil && !o.Discard && o.Source == o.Target {
		return errors.New("the target is the source queue")
	}
	return err
}
