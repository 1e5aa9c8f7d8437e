package tfutil

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Gone lists the objects that an apply has deleted and not created again. Errors show the list, because Terraform deletes some
// resources before others fail.
type Gone struct {
	mu      sync.Mutex
	objects []string
}

// goneListed is how many objects an error lists. Terraform shows the others as destroyed.
const goneListed = 20

// Add records a deleted object. object is the text that errors show.
func (g *Gone) Add(object string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = append(g.objects, object)
}

// Restored notes that an object exists again.
func (g *Gone) Restored(object string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = slices.DeleteFunc(g.objects, func(have string) bool { return have == object })
}

// String says what is gone and how to restore it; "" if nothing is.
func (g *Gone) String() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.objects) == 0 {
		return ""
	}
	list := strings.Join(g.objects[:min(len(g.objects), goneListed)], "\n  ")
	if more := len(g.objects) - goneListed; more > 0 {
		list += fmt.Sprintf("\n  and %d more", more)
	}
	return "\nThis apply has already deleted:\n  " + list + "\nTo recreate them, empty, apply a configuration that has them."
}
