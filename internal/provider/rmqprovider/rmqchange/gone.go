package rmqchange

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Deletions is what an apply has deleted and not created again: a failure says so, because Terraform deletes some resources before others
// refuse.
type Deletions struct {
	mu      sync.Mutex
	objects []deletedObject
}

// maxListedDeletions is how many objects an error lists: Terraform shows the others as destroyed.
const maxListedDeletions = 20

type deletedObject struct {
	Object
	// foreign are the bindings that went with it and that its resource does not have.
	foreign []rmqtopology.Binding
}

func (g *Deletions) Add(o Object, foreign []rmqtopology.Binding) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = append(g.objects, deletedObject{o, foreign})
}

// Restored notes that something is there again.
func (g *Deletions) Restored(o Object) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = slices.DeleteFunc(g.objects, func(have deletedObject) bool { return have.Object == o })
}

// String says what is gone and how it comes back; "" if nothing is.
func (g *Deletions) String() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.objects) == 0 {
		return ""
	}
	var texts []string
	var foreign []rmqtopology.Binding
	for i, o := range g.objects {
		if i < maxListedDeletions {
			texts = append(texts, fmt.Sprintf("  %s %q in vhost %q", o.Kind, o.Name, o.VHost))
		}
		foreign = append(foreign, o.foreign...)
	}
	if more := len(g.objects) - maxListedDeletions; more > 0 {
		texts = append(texts, fmt.Sprintf("  and %d more", more))
	}
	text := "\nThis apply has already deleted:\n" + strings.Join(texts, "\n") + "\nTo recreate them, apply a configuration that has them."
	if len(foreign) > 0 {
		text += " These bindings were deleted too. Recreate by hand any that no resource manages:\n" + ListBindings(foreign)
	}
	return text
}

// AddFailure adds the error of a write, and what the apply had deleted by then.
func (rt *Runtime) AddFailure(diags *diag.Diagnostics, summary string, err error) {
	tfutil.AddError(diags, summary, err, endpointHint(err), rt.Deleted.String())
}
