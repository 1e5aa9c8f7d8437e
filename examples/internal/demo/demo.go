// Package demo has the demos' shared code: a main function that cleans up after
// an interrupt, and a Terraform working directory with the provider built from
// this repository.
package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

// Main runs a demonstration until it ends or is interrupted. On an error it
// prints the error and exits.
func Main(run func(ctx context.Context) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	wasInterrupted := ctx.Err() != nil
	stop()
	switch {
	case err == nil:
		return
	case !wasInterrupted:
		fmt.Fprintln(os.Stderr, "\ndemo:", err)
	case errors.As(err, new(cleanupError)):
		fmt.Fprintln(os.Stderr, "\ndemo: interrupted, and cleanup failed:", err)
	default:
		fmt.Fprintln(os.Stderr, "\ndemo: interrupted; everything was cleaned up")
	}
	os.Exit(1)
}

// cleanupError means that the demo could not remove something that it created.
type cleanupError struct{ error }

// CleanUp calls remove and joins its error, if any, to *err.
func CleanUp(err *error, remove func() error) {
	if removeErr := remove(); removeErr != nil {
		*err = errors.Join(*err, cleanupError{fmt.Errorf("cleaning up: %w", removeErr)})
	}
}

// Heading prints the title of a part of the demonstration.
func Heading(text string) {
	fmt.Printf("\n%s\n%s\n", text, strings.Repeat("-", len(text)))
}
