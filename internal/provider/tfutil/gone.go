package tfutil

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Deletions lists the objects that an apply has deleted and not created again. Errors show the list, because Terraform
// deletes some resources before others fail.
type Deletions struct {
	mu      sync.Mutex
	objects []string
}

// maxListedDeletions is how many objects an error lists. Terraform shows the others as destroyed.
const maxListedDeletions = 20

// Add records a deleted object. object is the text that errors show.
func (g *Deletions) Add(object string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = append(g.objects, object)
}

// NoteRestored records that a deleted object was recreated.
func (g *Deletions) NoteRestored(object string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.objects = slices.DeleteFunc(g.objects, func(entry string) bool { return entry == object })
}

// String lists the deleted objects and explains how to recreate them. It returns "" if there are none.
func (g *Deletions) String() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.objects) == 0 {
		return ""
	}
	list := strings.Join(g.objects[:min(len(g.objects), maxListedDeletions)], "\n  ")
	if unlistedCount := len(g.objects) - maxListedDeletions; unlistedCount > 0 {
		list += fmt.Sprintf("\n  and %d more", unlistedCount)
	}
	return "\nThis apply has already deleted:\n  " + list + "\nTo recreate them, empty, apply a configuration that has them."
}
