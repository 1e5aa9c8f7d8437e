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
// may delete some resources before another resource fails.
type Deletions struct {
	mu      sync.Mutex
	objects []deletedObject
}

// maxListedDeletions is how many objects an error lists: Terraform shows the others as destroyed.
const maxListedDeletions = 20

type deletedObject struct {
	Object
	// foreignBindings has the bindings that were deleted with the object, except its resource's own.
	foreignBindings []rmqtopology.Binding
}

// Add records a deleted object, and the bindings of other owners that were deleted with it.
func (g *Deletions) Add(o Object, foreignBindings []rmqtopology.Binding) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = append(g.objects, deletedObject{o, foreignBindings})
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
