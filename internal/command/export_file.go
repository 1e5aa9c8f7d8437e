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
	"syscall"
)

// writeNew calls write with a private temporary file, and names it only if write succeeds. It never replaces a file. It
// returns the name of what was written, or "" if a failed write left nothing.
func writeNew(name string, write func(io.Writer) error) (written string, err error) {
	exists := fmt.Errorf("file %q already exists: choose another name, or remove it", name)
	if _, err := os.Lstat(name); err == nil {
		return "", exists
	}
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.partial")
	if err != nil {
		return "", fmt.Errorf("cannot create file %q: %w; choose a writable directory", name, cmp.Or(errors.Unwrap(err), err))
	}
	partial := file.Name()
	if err := cmp.Or(write(file), file.Sync(), file.Close()); err != nil {
		if info, statErr := os.Stat(partial); statErr == nil && info.Size() == 0 && os.Remove(partial) == nil {
			return "", err
		}
		return partial, err
	}
	if os.Link(partial, name) == nil { // unlike a rename, it fails if the name was taken in the meantime
		return name, os.Remove(partial)
	}
	if _, err := os.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
		return partial, cmp.Or(err, exists)
	}
	if err := os.Rename(partial, name); err != nil { // the file system has no links
		return partial, err
	}
	return name, nil
}

// takeStdout returns standard output for messages, and sends results to standard error from now on.
func (a *app) takeStdout() io.Writer {
	signal.Ignore(syscall.SIGPIPE) // a closed pipe must not end the process before it has requeued the messages
	out := a.out
	a.out, a.coloured = a.err, false
	if isTerminal(a.std.Out) {
		return terminalJSON{out}
	}
	return out
}

// terminalJSON escapes the control characters that package json leaves in strings: a terminal may act on them. Each
// write must have whole characters.
type terminalJSON struct{ to io.Writer }

func (t terminalJSON) Write(text []byte) (int, error) {
	_, err := t.to.Write(controls.ReplaceAllFunc(text, func(c []byte) []byte { return fmt.Appendf(nil, `\u%04x`, []rune(string(c))[0]) }))
	return len(text), err
}
