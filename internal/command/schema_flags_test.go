//go:build unix

package command

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestSignalEndsTheReadingOfSchemas(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "endless.avsc")
	testkit.Must(t, syscall.Mkfifo(path, 0o600))
	ctx, interrupt := context.WithCancelCause(t.Context())
	cmd := &cobra.Command{}
	cmd.SetContext(ctx)
	load := addSchemaFlags(cmd)
	testkit.Must(t, cmd.Flags().Set("avro-schema", path))
	result := make(chan error)
	go func() { result <- load(cmd, nil) }()
	writer, err := os.OpenFile(path, os.O_WRONLY, 0) // it returns once the command has opened the file
	testkit.Must(t, err)
	defer writer.Close()
	interrupt(ErrInterrupted)
	if err := <-result; !errors.Is(err, ErrInterrupted) {
		t.Errorf("error %v", err)
	}
}
