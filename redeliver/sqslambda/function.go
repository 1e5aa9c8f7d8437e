package sqslambda

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/sqstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Config specifies the topic, the handler and the connection to Amazon SQS.
type Config struct {
	// Manifest is the topic's manifest: see redeliver.LoadManifest.
	//
	// Required.
	Manifest redeliver.Manifest

	// Handler handles the messages.
	//
	// Required.
	Handler redeliver.Handler

	// Consumer configures timeouts, logging and telemetry. Workers defaults to the whole batch, because SQS also counts
	// the receive of a record that never starts. RateLimit and redeliver.FailAll are refused. Prefetch, MaxHeld, Outage,
	// DrainTimeout, WaitForBroker and MaxReconnectAttempts are not used.
	//
	// Defaults to the defaults of redeliver.Config.
	Consumer redeliver.Config

	// ReportBatchItemFailures declares that every event source mapping of the queue has that response type. The
	// function then lists unfinished records in a partial batch response, and Lambda deletes the others. The field
	// Mappings is then ignored. A mapping without that response type deletes the unfinished records too, so they are
	// lost.
	//
	// Defaults to false: the function deletes finished records itself.
	ReportBatchItemFailures bool

	// Mappings is a Lambda client, such as lambda.NewFromConfig returns. If it is set, unfinished records are listed in
	// a partial batch response, so that retries do not count as errors of the function. Before each such response, the
	// function checks that every event source mapping of the queue has the response type ReportBatchItemFailures. That
	// needs the action lambda:ListEventSourceMappings. After a failed or throttled check, it stops checking for five
	// minutes.
	//
	// Defaults to none: the invocation fails with [ErrUnfinished].
	Mappings lambda.ListEventSourceMappingsAPIClient

	// AWS is the AWS SDK configuration. Its retryer is not used.
	//
	// Defaults to the SDK's default chain, which finds the function's role.
	AWS *aws.Config

	// Client is an existing SQS client to use. If it is set, AWS and Endpoint must not be.
	//
	// Defaults to none.
	Client *sqs.Client

	// Endpoint is the address of an emulator or a VPC endpoint.
	//
	// Defaults to AWS's own.
	Endpoint string
}

// ErrUnfinished fails an invocation that leaves records in the queue, such as those that wait for a retry.
var ErrUnfinished = errors.New("records stay in the queue")

// Function handles the invocations of one topic's event source mapping. It is safe for concurrent use.
type Function struct {
	queue    topology.ManifestQueue
	mappings mappingChecker
	broker   *sqstransport.Broker
	batches  *consumer.Batches
}

// Open returns a function, or a configuration error. Call it once, before lambda.Start. The context applies only to
// opening.
//
// A missing permission, a missing queue or an unreachable SQS is logged as an error, and the function still starts.
// Lambda receives records even for a function that does not start, so SQS would dead-letter all of them.
func Open(ctx context.Context, cfg Config) (*Function, error) {
	f, err := open(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("opening a Lambda function: %w", err)
	}
	return f, nil
}

func open(ctx context.Context, cfg Config) (*Function, error) {
	doc := topology.ManifestOf(cfg.Manifest)
	if doc.Topic == "" {
		return nil, redeliver.ErrNoManifest
	}
	if err := brokers.All.Require(doc, sqstopology.Name); err != nil {
		return nil, err
	}
	client, err := sqstransport.NewClient(ctx, doc, sqstransport.ClientConfig{
		AWS: cfg.AWS, Client: cfg.Client, Endpoint: cfg.Endpoint,
	})
	if err != nil {
		return nil, err
	}
	f := &Function{queue: doc.WorkQueue}
	log := consumer.WithDefaults(cfg.Consumer).Logger.With("topic", doc.Topic, "queue", f.queue.Name)
	f.mappings = mappingChecker{
		isDeclared: cfg.ReportBatchItemFailures, client: cfg.Mappings, queueARN: f.queue.ARN, log: log,
	}
	f.broker = sqstransport.NewBroker(sqstransport.Config{
		Client: client.Client, Topic: doc.Topic, Queue: f.queue, Headers: doc.Headers, AckEach: cfg.Consumer.AckEach,
		MaxReceives: sqstopology.MaxReceiveCount(doc), Log: log,
	})
	f.batches, err = consumer.OpenBatches(consumer.Options{
		Manifest: doc, Handler: cfg.Handler, Config: cfg.Consumer,
		Connect: func(topology.Manifest, topology.ManifestQueue, []*topology.ManifestTarget) (
			consumer.Transport, consumer.Publisher, error,
		) {
			return f.broker, sqstransport.NewPromptPublisher(f.broker), nil
		},
	})
	if err != nil {
		return nil, err
	}
	f.checkAccess(ctx, log)
	return f, nil
}

// checkTimeout keeps Open well within the ten seconds that Lambda allows a function to start.
const checkTimeout = 3 * time.Second

// checkAccess logs a missing permission or queue, or an unreachable SQS.
func (f *Function) checkAccess(ctx context.Context, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if err := f.broker.CheckSettling(ctx); err != nil {
		log.ErrorContext(ctx, "the function cannot delete or delay records; they may return at the visibility timeout",
			"error", err)
	} else if err := f.batches.CheckTargets(ctx); err != nil {
		log.ErrorContext(ctx, "the function cannot send failed records; they stay in the queue and are handled again",
			"error", err)
	}
}

// Handle handles one invocation. Pass it to lambda.Start. A wrapper must return both results unchanged, or Lambda
// deletes records that are not finished.
//
// An event that is not from the manifest's work queue fails, and none of its records is handled.
func (f *Function) Handle(ctx context.Context, event events.SQSEvent) (events.SQSEventResponse, error) {
	response := events.SQSEventResponse{BatchItemFailures: []events.SQSBatchItemFailure{}}
	messages, err := messagesOf(event, f.queue.ARN)
	if err != nil {
		return response, err
	}
	skipIDs := make(map[string]bool, len(messages))
	for _, id := range f.batches.Handle(ctx, f.broker.Adopt(messages, f.mappings.isDeclared)) {
		skipIDs[id] = true
	}
	for _, record := range event.Records {
		if !skipIDs[record.MessageId] {
			// List each id only once, because a standard queue can deliver a message twice in one batch.
			skipIDs[record.MessageId] = true
			failure := events.SQSBatchItemFailure{ItemIdentifier: record.MessageId}
			response.BatchItemFailures = append(response.BatchItemFailures, failure)
		}
	}
	if n := len(response.BatchItemFailures); n > 0 && !f.mappings.supportsPartialResponse(ctx) {
		return response, fmt.Errorf("%w: %d of %d from %q; the log has the reasons",
			ErrUnfinished, n, len(messages), f.queue.Name)
	}
	return response, nil
}

// Stats reads the counters of this process.
func (f *Function) Stats() redeliver.Stats { return f.batches.Stats() }
