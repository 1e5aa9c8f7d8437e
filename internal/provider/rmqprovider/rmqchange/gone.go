package rmqchange

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Deletions lists the objects that an apply has deleted and not recreated. Errors include the list, because Terraform
// may delete some resources before another resource fails. A replacement inherits bindings and arguments from it.
type Deletions struct {
	mu      sync.Mutex
	objects []deletedObject
	// arguments has the state's arguments of the deleted queues.
	arguments map[Object]map[string]string
	// vacated has the objects of each resource whose queues were deleted for a replacement, by its first queue.
	vacated map[Object]rmqtopology.Objects
}

// maxListedDeletions is how many objects an error lists: Terraform shows the others as destroyed.
const maxListedDeletions = 20

type deletedObject struct {
	Object
	// foreignBindings has the bindings that were deleted with the object, except its resource's own.
	foreignBindings []rmqtopology.Binding
	// isTaken is true once a replacement has taken these bindings.
	isTaken bool
}

// Add records a deleted object, and the bindings of other owners that were deleted with it.
func (g *Deletions) Add(o Object, foreignBindings []rmqtopology.Binding) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = append(g.objects, deletedObject{Object: o, foreignBindings: foreignBindings})
}

// TakeBindings returns the foreign bindings of a deleted object, once, for its replacement to restore.
func (g *Deletions) TakeBindings(o Object) (bindings []rmqtopology.Binding) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, entry := range g.objects {
		if entry.Object == o && !entry.isTaken {
			bindings, g.objects[i].isTaken = append(bindings, entry.foreignBindings...), true
		}
	}
	return bindings
}

// SaveArguments saves the arguments of deleted queues, for queues that this run creates later under the same names.
func (g *Deletions) SaveArguments(vhost string, argsByQueue map[string]map[string]string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.arguments == nil {
		g.arguments = map[Object]map[string]string{}
	}
	for queue, arguments := range argsByQueue {
		g.arguments[QueueObject(vhost, queue)] = arguments
	}
}

func (g *Deletions) savedArguments(queue Object) map[string]string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.arguments[queue]
}

func (g *Deletions) noteVacated(vhost string, objects rmqtopology.Objects) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.vacated == nil {
		g.vacated = map[Object]rmqtopology.Objects{}
	}
	g.vacated[QueueObject(vhost, objects.Queues[0].Name)] = objects
}

func (g *Deletions) takeVacated(vhost, firstQueue string) (rmqtopology.Objects, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	key := QueueObject(vhost, firstQueue)
	objects, ok := g.vacated[key]
	delete(g.vacated, key)
	return objects, ok
}

// temporaryNames returns the name that the temporary queue and the switch of each vacated queue share.
func (g *Deletions) temporaryNames(vhost string) (names []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for key, objects := range g.vacated {
		for _, q := range objects.Queues {
			if key.VHost == vhost {
				names = append(names, q.Migrating().Switch)
			}
		}
	}
	return names
}

// NoteRestored records that an object was recreated.
func (g *Deletions) NoteRestored(o Object) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = slices.DeleteFunc(g.objects, func(entry deletedObject) bool { return entry.Object == o })
}

// String lists the deleted objects and explains how to recreate them. It returns "" if there are none.
func (g *Deletions) String() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.objects) == 0 {
		return ""
	}
	var texts []string
	var foreignBindings []rmqtopology.Binding
	for i, o := range g.objects {
		if i < maxListedDeletions {
			texts = append(texts, fmt.Sprintf("  %s %q in vhost %q", o.Kind, o.Name, o.VHost))
		}
		foreignBindings = append(foreignBindings, o.foreignBindings...)
	}
	if unlistedCount := len(g.objects) - maxListedDeletions; unlistedCount > 0 {
		texts = append(texts, fmt.Sprintf("  and %d more", unlistedCount))
	}
	text := "\nThis apply has already deleted:\n" + strings.Join(texts, "\n") +
		"\nTo recreate them, apply a configuration that has them."
	if len(foreignBindings) > 0 {
		text += " These bindings were deleted too. Recreate by hand any that no resource manages:\n" +
			rmqplan.ListBindings(foreignBindings)
	}
	return text
}

// AddFailure adds the error of a write, with the objects that the apply has deleted so far.
func (rt *Runtime) AddFailure(diags *diag.Diagnostics, summary string, err error) {
	tfutil.AddError(diags, summary, err, endpointHint(err), rt.Deletions.String())
}
