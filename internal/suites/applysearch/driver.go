package applysearch

import (
	"context"
	"errors"
	"testing"

	"pgregory.net/rapid"
)

// Driver adapts the search for unsafe Terraform edits to one kind of broker. The search runs scenarios. A scenario is a
// configuration, called an estate, and a list of steps, each of which plans and applies one edit.
type Driver struct {
	// Name selects the resource types: those that start with "redeliver_NAME_".
	Name string
	// Estate generates a random, valid Terraform configuration.
	Estate func(*rapid.T) Estate
	// Generators are keyed by "TYPE.PATH", such as "redeliver_nats_topic.retry.max_retries". An edit that changes no
	// attribute of the schema, such as adding a resource next to a resource of TYPE, has the key "TYPE.+WORD".
	Generators map[string]Generator
	// Turn draws the edit of a step in an estate with [Estate.Second]. All its changes are in one state. If it returns
	// nil, the generators edit the first state.
	Turn func(t *rapid.T, e Estate, step int) []Change
	// Exemptions gives the reason why an attribute is never edited. A key is "TYPE.PATH", "*.PATH" or "TYPE", and also
	// covers nested attributes.
	Exemptions map[string]string
	// Cases are fixed scenarios, by name, that reproduce reported bugs and earlier failures of the search.
	Cases map[string]Scenario
	// Lists are independent resources, by address, that the "shifts" subtest repeats with Terraform's count. Their
	// names contain the placeholder [Item].
	Lists map[string]Attributes
	// Open returns an empty broker, or a private part of one, for one scenario. It cleans up when the test ends.
	Open func(t *testing.T, e Estate) Broker
	// Loads are the kinds of message traffic that a step can have, drawn with equal probability. Defaults to [Empty],
	// [Full] and twice [Live].
	Loads []Load
	// MaxProgress is the largest [Interruption.After] to draw: the number of broker writes or Terraform events after
	// which an apply is interrupted. Defaults to 3, which suits a broker that is not a [WriteWatcher].
	MaxProgress int
	// IsException, if set, reports whether docs/guarantees.md lists an edit as an exception. The search then draws another
	// edit.
	IsException func(old, edited Estate) bool
	// IsIrreversible, if set, reports whether the broker cannot undo an edit. An interruption of it is never reverted.
	IsIrreversible func(changes []Change) bool
	// Causes classify the errors with which the provider refuses an edit. The first match is used.
	Causes []Cause
	// Warnings are substrings of the warnings that an unchanged plan may give, because they are correct for some
	// estates.
	Warnings []string
	// DuplicatesAfterKill is how many messages a killed apply may duplicate.
	DuplicatesAfterKill int
	// Cluster, if set, adds a search on clusters.
	Cluster *ClusterDriver

	// isOnCluster is set in the copy of the driver that runs the search on clusters.
	isOnCluster bool
}

// Broker is a plain client of the broker under one scenario. It must not use the provider's own guards or clients.
// Only [Route.Send] and Consume run at the same time as other calls.
type Broker interface {
	// Config returns the provider block, and any locals that the estates use.
	Config() string
	// Env returns the variables, as NAME=VALUE, with which Terraform and "redeliver verify" reach the broker.
	Env() []string
	// Deployed is called after every successful apply. The first call can add objects that the configuration does not
	// manage, as another team would.
	Deployed(ctx context.Context, d Deployment) error
	// Routes returns the ways in which messages reach a queue. It must not change the broker, because the deployment
	// may be only planned.
	Routes(d Deployment) []Route
	// Consume handles messages until the context ends, and reports each message that it removes from the broker. It
	// takes [HandlerTime] for each, and fails the messages that [WaitsForRetry] selects, so that they wait for a retry. It
	// resubscribes if an apply cancels its subscription. When it returns, Drain can reach every other message.
	Consume(ctx context.Context, d Deployment, found FoundFunc) error
	// Drain removes and reports all messages that are ready. It returns true if others are still on their way, such as
	// retries that wait, and is then called again. The first deployment is the current one; the others belong to the
	// same step, and name queues that may still exist after an interruption.
	Drain(ctx context.Context, deployments []Deployment, found FoundFunc) (pending bool, err error)
	// Snapshot describes the objects and their settings, without message counts. A refused plan must not change it.
	Snapshot(ctx context.Context) (string, error)
	// Leftovers describes the objects that must not exist after a successful apply, such as temporary queues.
	Leftovers(ctx context.Context, d Deployment) ([]string, error)
}

// WriteWatcher is a [Broker] that sees the provider's requests, usually through a proxy. The search can then
// interrupt an apply after an exact write, and under [Live] it tries every route after each write.
type WriteWatcher interface {
	// WatchWrites is called once. The broker calls onWrite after each write, before the provider gets the response.
	WatchWrites(onWrite func())
}

// RenameWatcher is a [Broker] that sees the end of a rename.
type RenameWatcher interface {
	// Finished reports whether the provider has finished a rename since the last call. From then on only Terraform's
	// state links the new name to its resource, so a kill before the state is saved loses that link.
	Finished() bool
}

// DeleteWatcher is a [WriteWatcher] that sees the provider delete a queue.
type DeleteWatcher interface {
	// HasDeletedQueue reports whether the provider has deleted a queue since the last call.
	HasDeletedQueue() bool
}

// FoundFunc reports a message by its id, and the place where it was read: see [Route.To].
type FoundFunc func(id, place string)

// ErrUnconfirmed is wrapped by [Route.Send] if the message may or may not arrive, and the test accepts both results.
var ErrUnconfirmed = errors.New("the message is unconfirmed")

// Route is one way in which a message reaches exactly one place, which is a destination queue.
type Route struct {
	// Name identifies the route. Two configurations have the same route if the names are equal, so the name includes
	// whatever a sender would have to change, such as the subject.
	Name string
	// To is the place where the message must be found. Use the address of the resource that owns the queue, which a
	// rename keeps.
	To string
	// Consumer names the queue or group that a consumer subscribes to. It is set only if the route delivers without a
	// delay. An edit that changes this name needs a redeployment, so the consumer is then allowed to stop.
	Consumer string
	// IsPublisher marks the route of a client that is independent of the consumers. It also sends while a replaced queue
	// is missing.
	IsPublisher bool
	// IsSilent marks a rare job. It sends only when the provider has deleted a queue, after an interruption, and after
	// an apply.
	IsSilent bool
	// Send sends a message with this id, and returns nil once the broker has confirmed that it is stored. Calls never
	// overlap.
	Send func(ctx context.Context, id string) error
	// ExceptWhileChanging is the address of a resource. While an apply changes it, the route may refuse or lose new
	// messages. Use it only for a documented exception.
	ExceptWhileChanging string
	// EndsWithConfiguration allows the loss of the route's messages if the new configuration lacks the route. Set it if
	// an edit can remove the rest of a confirmed message's path, such as its dead-letter route or a subject filter.
	EndsWithConfiguration bool
}
