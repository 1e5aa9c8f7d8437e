package rmqprovider

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// gone is what an apply has deleted and not created again: a failure says so, because Terraform deletes some resources before others
// refuse.
type gone struct {
	mu      sync.Mutex
	objects []goneObject
}

// goneListed is how many objects an error lists: Terraform shows the others as destroyed.
const goneListed = 20

type goneObject struct {
	object
	// foreign are the bindings that went with it and that its resource does not have.
	foreign []rmqtopology.Binding
}

func (g *gone) add(o object, foreign []rmqtopology.Binding) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = append(g.objects, goneObject{o, foreign})
}

// restored notes that something is there again.
func (g *gone) restored(o object) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = slices.DeleteFunc(g.objects, func(have goneObject) bool { return have.object == o })
}

// String says what is gone and how it comes back; "" if nothing is.
func (g *gone) String() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.objects) == 0 {
		return ""
	}
	var texts []string
	var foreign []rmqtopology.Binding
	for i, o := range g.objects {
		if i < goneListed {
			texts = append(texts, fmt.Sprintf("  %s %q in vhost %q", o.kind, o.name, o.vhost))
		}
		foreign = append(foreign, o.foreign...)
	}
	if more := len(g.objects) - goneListed; more > 0 {
		texts = append(texts, fmt.Sprintf("  and %d more", more))
	}
	text := "\nThis apply has already deleted:\n" + strings.Join(texts, "\n") + "\nTo recreate them, apply a configuration that has them."
	if len(foreign) > 0 {
		text += " These bindings were deleted too. Recreate by hand any that no resource manages:\n" + listBindings(foreign)
	}
	return text
}

// addFailure adds the error of a write, and what the apply had deleted by then.
func (rt *changeRuntime) addFailure(diags *diag.Diagnostics, summary string, err error) {
	tfutil.AddError(diags, summary, err, whichAttribute(err), rt.gone.String())
}
