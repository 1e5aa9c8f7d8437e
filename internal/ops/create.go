package ops

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Creator is a broker on which "redeliver dev up" creates topics.
type Creator interface {
	// Addresses lists the configured servers of a topic as HOST or HOST:PORT. It neither connects nor resolves a name.
	Addresses(ctx context.Context, m topology.Manifest) ([]string, error)
	// CreateMissing creates the objects that the manifests need, and reports each. It changes no existing object, so it
	// can be repeated after any error.
	CreateMissing(ctx context.Context, manifests []topology.Manifest, report func(CreatedObject)) error
}

// CreatedObject is a new object on a broker.
type CreatedObject struct {
	Kind verify.Kind `json:"kind"`
	Name string      `json:"name"`
	// Note describes the settings that were guessed, or that differ from the manifest.
	Note string `json:"note,omitempty"`
}

// StartingError wraps a client-specific error that occurs while a broker is starting.
type StartingError struct{ Err error }

func (e StartingError) Error() string { return e.Err.Error() }
func (e StartingError) Unwrap() error { return e.Err }

// MayBeStarting reports whether err may go away once the broker has started. A container's port accepts and closes
// connections until the broker listens.
func MayBeStarting(err error) bool {
	closedEarly := err != nil && strings.Contains(err.Error(), "server closed idle connection") // unexported in net/http
	return closedEarly || errors.As(err, new(StartingError)) || errors.As(err, new(*net.OpError)) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, context.DeadlineExceeded)
}

// SortGuessedLast moves the objects whose settings are guessed to the end, because another manifest may specify the
// real settings of the same objects.
func SortGuessedLast[T any](objects []T, isGuessed func(T) bool) []T {
	return slices.Concat(slices.DeleteFunc(slices.Clone(objects), isGuessed),
		slices.DeleteFunc(slices.Clone(objects), func(o T) bool { return !isGuessed(o) }))
}
