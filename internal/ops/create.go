package ops

import (
	"context"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Creator is a broker on which "redeliver dev up" creates topics.
type Creator interface {
	// Addresses lists the configured servers of a topic as HOST or HOST:PORT. It neither connects nor resolves a name.
	Addresses(ctx context.Context, m topology.Manifest) ([]string, error)
	// CreateMissing creates the objects that the manifests need, and reports each. It changes no existing object, so it
	// can be repeated after any error. While the broker starts, its error is transient or IsStarting reports it.
	CreateMissing(ctx context.Context, manifests []topology.Manifest, report func(CreatedObject)) error
	// IsStarting reports whether an error is the broker's own answer that it is not ready, which connerr does not know.
	IsStarting(error) bool
}

// CreatedObject is a new object on a broker.
type CreatedObject struct {
	Kind verify.Kind `json:"kind"`
	Name string      `json:"name"`
	// Note describes the settings that were guessed, or that differ from the manifest.
	Note string `json:"note,omitempty"`
}

// SortGuessedLast moves the objects whose settings are guessed to the end, because another manifest may specify the
// real settings of the same objects.
func SortGuessedLast[T any](objects []T, isGuessed func(T) bool) []T {
	return slices.Concat(slices.DeleteFunc(slices.Clone(objects), isGuessed),
		slices.DeleteFunc(slices.Clone(objects), func(o T) bool { return !isGuessed(o) }))
}
