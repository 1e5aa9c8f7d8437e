package command

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
)

// writeNewFile calls write with a private temporary file, and gives that file its final name only if write succeeds. It
// never replaces a file. It returns the name of the file that has the data, or "" if a failed write left no file.
func writeNewFile(name string, write func(io.Writer) error) (writtenName string, err error) {
	existsErr := fmt.Errorf("file %q already exists: choose another name, or remove it", name)
	if _, err := os.Lstat(name); err == nil {
		return "", existsErr
	}
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.partial")
	if err != nil {
		return "", fmt.Errorf("cannot create file %q: %w; choose a writable directory", name, cmp.Or(errors.Unwrap(err), err))
	}
	partialName := file.Name()
	if err := cmp.Or(write(file), file.Sync(), file.Close()); err != nil {
		if info, statErr := os.Stat(partialName); statErr == nil && info.Size() == 0 && os.Remove(partialName) == nil {
			return "", err
		}
		return partialName, err
	}
	// Prefer a hard link to a rename, because a link fails if another process has created the file in the meantime.
	if os.Link(partialName, name) == nil {
		return name, os.Remove(partialName)
	}
	if _, err := os.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
		return partialName, cmp.Or(err, existsErr)
	}
	// The name is still unused, so the file system does not support links. Fall back to a rename.
	if err := os.Rename(partialName, name); err != nil {
		return partialName, err
	}
	return name, nil
}

// takeStdout returns standard output for the exported messages, and sends results to standard error from now on.
func (a *app) takeStdout() io.Writer {
	signal.Ignore(syscall.SIGPIPE) // a closed pipe must not end the process before it has requeued the messages
	out := a.out
	a.out, a.usesColour = a.err, false
	if isTerminal(a.std.Out) {
		return terminalJSON{out}
	}
	return out
}

// terminalJSON is a writer that escapes the control characters that package json leaves in strings, because a terminal
// may act on them. A UTF-8 sequence must not be split across writes.
type terminalJSON struct{ to io.Writer }

func (t terminalJSON) Write(text []byte) (int, error) {
	// Each control character starts with one of these bytes. They spare most texts the slow search.
	if !slices.ContainsFunc(text, func(b byte) bool { return b == 0x7f || b == 0xc2 || b == 0xe2 }) {
		return t.to.Write(text)
	}

	_, err := t.to.Write(controlCharacters.ReplaceAllFunc(text, func(c []byte) []byte {
		return fmt.Appendf(nil, `\u%04x`, []rune(string(c))[0])
	}))
	return len(text), err
}
