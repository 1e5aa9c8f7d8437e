package journal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Journal has the pending steps of one vhost during one Terraform run. A step is a change to a queue, exchange or
// binding that has to wait for other resources. It is safe for concurrent use. Changes reach the broker with
// [Journal.Save].
type Journal struct {
	client *rmqadmin.Client
	vhost  string

	mu    sync.Mutex
	steps []rmqplan.Step
	// finishedSteps are the steps that this run has finished.
	finishedSteps []rmqplan.Step
	// keptBindings has the keys of the bindings that a resource of this run wants.
	keptBindings map[string]bool
	// namedObjects has the sources and destinations of those bindings.
	namedObjects map[string]bool
	// deadLetterExchanges has the exchanges on dead-letter routes. It is nil until it is first needed.
	deadLetterExchanges map[string]bool
	// backups belong to the exchanges whose recreation is unfinished.
	backups []Backup
	// inheritedBindings were in the backups when the journal was loaded.
	inheritedBindings []rmqtopology.Binding

	saveMu sync.Mutex
	// records has the exchanges that store the steps on the broker, by name.
	records map[string]recordState
}

// recordState describes an exchange that stores a step.
type recordState struct {
	isUnbind bool
	// isConfirmed is false if the declaration failed, so the exchange may or may not exist.
	isConfirmed bool
}

// Load reads a vhost's journal from the client's read cache.
func Load(ctx context.Context, client *rmqadmin.Client, vhost string) (*Journal, error) {
	exchanges, err := client.View().Exchanges(ctx, vhost)
	if err != nil {
		return nil, err
	}
	j := &Journal{
		client: client, vhost: vhost, keptBindings: map[string]bool{}, namedObjects: map[string]bool{},
		records: map[string]recordState{},
	}
	for _, e := range exchanges {
		if s, ok := parseRecord(e.Name, e.Arguments); ok {
			s.Inherited = true
			j.steps = append(j.steps, s)
			j.records[e.Name] = recordState{isUnbind: s.Kind == rmqplan.Unbind, isConfirmed: true}
		}
		if b, ok := parseBackup(e); ok {
			j.backups = append(j.backups, b)
			j.inheritedBindings = append(j.inheritedBindings, b.Bindings...)
		}
	}
	return j, nil
}

// Steps returns the pending steps that match.
func (j *Journal) Steps(match func(rmqplan.Step) bool) []rmqplan.Step {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(j.steps), func(s rmqplan.Step) bool { return !match(s) })
}

// Has reports whether a pending step matches.
func (j *Journal) Has(match func(rmqplan.Step) bool) bool { return len(j.Steps(match)) > 0 }

// IsPending reports whether the journal still has a step.
func (j *Journal) IsPending(s rmqplan.Step) bool {
	return j.Has(func(other rmqplan.Step) bool { return RecordName(other) == RecordName(s) })
}

// Add adds steps. Each replaces an earlier step for its object. If a queue has a pending Move, its Unbind steps are
// rewritten to name the new queue, so they run after the move. An Unbind step is dropped if its binding was passed to
// [Journal.Keep].
func (j *Journal) Add(steps ...rmqplan.Step) {
	j.mu.Lock()
	defer j.mu.Unlock()
	all, moves := slices.Concat(j.steps, steps), map[string]rmqplan.Step{}
	for _, s := range all {
		if s.Kind == rmqplan.Move {
			moves[s.From] = s
		}
	}
	j.steps = nil
	addedKeys := map[string]bool{}
	for _, s := range slices.Backward(all) {
		if s.Kind == rmqplan.Unbind {
			s.Binding = new(moves[s.Binding.Destination].RenameBinding(*s.Binding))
			if j.keptBindings[s.Binding.Key()] {
				continue
			}
		}
		if key := stepKey(s); !addedKeys[key] {
			j.steps, addedKeys[key] = append(j.steps, s), true
		}
	}
	slices.Reverse(j.steps)
}

// Cancel removes the steps that match, and reports whether there were any.
func (j *Journal) Cancel(match func(rmqplan.Step) bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	before := len(j.steps)
	j.steps = slices.DeleteFunc(j.steps, match)
	return len(j.steps) < before
}

// Keep cancels the steps that would change or delete a resource's queues and bindings.
func (j *Journal) Keep(objects rmqtopology.Objects) {
	j.mu.Lock()
	for _, b := range objects.Bindings {
		j.keptBindings[b.Key()] = true
		j.namedObjects[b.Source], j.namedObjects[b.Destination] = true, true
	}
	j.mu.Unlock()
	j.Cancel(func(s rmqplan.Step) bool { return s.Changes(objects) })
}

// Finish removes a step that has run.
func (j *Journal) Finish(s rmqplan.Step) {
	j.Cancel(func(other rmqplan.Step) bool { return stepKey(other) == stepKey(s) })
	j.mu.Lock()
	defer j.mu.Unlock()
	j.finishedSteps = append(j.finishedSteps, s)
}

// RelatedNames returns the sorted names of a resource's objects: the given names from its Terraform state, the new
// objects that an interrupted apply has created, and the old objects that it has not deleted yet. The parameter kinds
// selects the steps to follow: those for queues, or those for exchanges.
//
// A pending move away from one of the names does not add its target, which may belong to another configuration.
func (j *Journal) RelatedNames(names []string, kinds ...rmqplan.Kind) []string {
	links := j.Steps(func(s rmqplan.Step) bool { return slices.Contains(kinds, s.Kind) })
	family := slices.Clone(names)
	for i := 0; i < len(family); i++ {
		for _, s := range links {
			knownName, linkedName := s.To, s.From
			if s.Kind == rmqplan.NewQueue || s.Kind == rmqplan.NewExchange {
				knownName, linkedName = s.From, s.To
			}
			if knownName == family[i] && !slices.Contains(family, linkedName) {
				family = append(family, linkedName)
			}
		}
	}
	slices.Sort(family)
	return family
}

// BindingCopies returns a binding, and its variants with the new queue and exchange names from pending and finished
// steps.
func (j *Journal) BindingCopies(b rmqtopology.Binding) []rmqtopology.Binding {
	j.mu.Lock()
	defer j.mu.Unlock()
	copies := []rmqtopology.Binding{b}
	for _, s := range slices.Concat(j.finishedSteps, j.steps) {
		for _, b := range copies {
			copies = append(copies, s.RenameBinding(b))
		}
		copies, _ = rmqtopology.DiffBindings(copies, nil) // removes duplicates
	}
	return copies
}

// WithCopies adds the bindings that a pending rename of an exchange would have copied. A configuration that still
// names the old exchange needs them, because publishers may have moved to the new exchange.
func (j *Journal) WithCopies(bindings []rmqtopology.Binding) []rmqtopology.Binding {
	renames := j.Steps(func(s rmqplan.Step) bool { return s.Kind == rmqplan.Rename })
	for _, s := range renames {
		copies := rmqplan.SubtractBindings(s.RenameBindings(bindings), bindings)
		bindings = slices.Concat(bindings, copies)
	}
	return bindings
}

// Save stores the new steps on the broker, and then deletes the records of finished and cancelled ones.
func (j *Journal) Save(ctx context.Context) error {
	j.saveMu.Lock()
	defer j.saveMu.Unlock()
	pendingRecords := map[string]bool{}
	var saveErr error
	for _, s := range j.Steps(func(s rmqplan.Step) bool { return !s.Transient }) {
		name, arguments := record(s)
		pendingRecords[name] = true
		if j.records[name].isConfirmed {
			continue
		}
		err := j.createRecord(ctx, name, arguments)
		isDenied := errors.Is(err, rmqadmin.ErrUnauthorized)
		if !isDenied {
			j.records[name] = recordState{isUnbind: s.Kind == rmqplan.Unbind, isConfirmed: err == nil}
		}
		// Ignore a missing permission to store the step, because the step still works within this run. A move or a
		// rename does need its record, and the plan has checked the permissions for it.
		if err != nil && (!isDenied || s.Kind == rmqplan.Move || s.Kind == rmqplan.Rename) {
			saveErr = errors.Join(saveErr, fmt.Errorf("recording the pending change of %s: %w", s.Object(), err))
		}
	}
	if saveErr != nil {
		return saveErr
	}
	return j.deleteRecordsExcept(ctx, pendingRecords)
}

// deleteRecordsExcept deletes the records of unbinds first. A rename or a move holds unbinds back, so after a kill the
// next run would carry out a cancelled unbind that had outlived it.
func (j *Journal) deleteRecordsExcept(ctx context.Context, pending map[string]bool) error {
	var unbinds, others []string
	for name, state := range j.records {
		switch {
		case pending[name]:
		case state.isUnbind:
			unbinds = append(unbinds, name)
		default:
			others = append(others, name)
		}
	}

	for _, name := range slices.Concat(unbinds, others) {
		if err := j.client.DeleteExchange(ctx, j.vhost, name); err != nil {
			return err
		}
		delete(j.records, name)
	}
	return nil
}

func (j *Journal) createRecord(ctx context.Context, name string, arguments topology.Arguments) error {
	return j.client.CreateExchange(ctx, j.vhost, rmqadmin.LiveExchange{
		Name: name, Type: "fanout", Durable: true, Internal: true, Arguments: arguments,
	})
}
