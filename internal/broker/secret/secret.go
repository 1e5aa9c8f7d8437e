// Package secret reads secrets from files that change while a program runs. It has no goroutine: each use reads the
// file, and gets the last good value while the file is missing, empty or half-written. It knows no broker.
package secret

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Source returns the current text of a secret. Once it has succeeded, it never fails. It is safe for concurrent use.
type Source = func() (string, error)

const (
	// maxSize is the size limit of a password or token file in bytes, and maxPEMSize that of a PEM file.
	maxSize, maxPEMSize = 1 << 20, 8 << 20
	// writeTime is how long a file that has lost its final line break counts as still being written.
	writeTime = 3 * time.Second
)

// Fixed returns a source that never changes.
func Fixed(text string) Source { return func() (string, error) { return text, nil } }

// File returns the source of a file's text, without final line breaks. A pipe is read only once. An error wraps the
// system's error without the file's name, because the user may have passed the secret itself as the name.
func File(name string) Source { return (&file{name: name, limit: maxSize}).text }

// PEMFile is like [File], with a size limit that a bundle of certificates fits.
func PEMFile(name string) Source { return (&file{name: name, limit: maxPEMSize}).text }

// Setting returns the source of a connection setting that has a twin with the suffix _file, or nil if neither is set.
// The file takes precedence, unless only the text is given explicitly. lookup also reads the environment.
func Setting(name string, given map[string]string, lookup func(setting string) string) (_ Source, isFile bool) {
	if path := lookup(name + "_file"); path != "" && (given[name] == "" || given[name+"_file"] != "") {
		read := File(path)
		return func() (string, error) {
			text, err := read()
			if err == nil && text == "" {
				err = errors.New("the file is empty")
			}
			if err != nil {
				return "", fmt.Errorf("%s_file: %w", name, err)
			}
			return text, nil
		}, true
	}
	if text := lookup(name); text != "" {
		return Fixed(text), false
	}
	return nil, false
}

type file struct {
	name  string
	limit int

	mu       sync.Mutex
	wasRead  bool
	lastGood string
}

func (f *file) text() (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.wasRead {
		text, err := f.read()
		if err != nil {
			return "", fmt.Errorf("the file cannot be read: %w", err)
		}
		f.wasRead, f.lastGood = true, text
	} else if info, err := os.Stat(f.name); err == nil && info.Mode().IsRegular() {
		text, err := f.read()
		if err == nil && text != f.lastGood && isUsable(text, f.lastGood, time.Since(info.ModTime()).Abs()) {
			f.lastGood = text
		}
	}
	return strings.TrimRight(f.lastGood, "\r\n"), nil
}

func (f *file) read() (string, error) {
	var content []byte
	opened, err := os.Open(f.name)
	if err == nil {
		defer opened.Close()
		content, err = topology.ReadAtMost(topology.TextReader(opened), f.limit)
	}
	if pathErr, ok := errors.AsType[*os.PathError](err); ok {
		err = pathErr.Err
	}

	// A password need not be UTF-8, but zero bytes come from UTF-16 without a byte order mark.
	if slices.Contains(content, 0) {
		return "", topology.ErrEncoding
	}
	return string(content), err
}

// isUsable reports whether a file's new text, of the given age, may replace the last good one.
func isUsable(text, last string, age time.Duration) bool {
	switch {
	case strings.TrimSpace(text) == "", strings.Count(text, "-----BEGIN") > strings.Count(text, "-----END"):
		return false
	case Expiry(last).After(time.Now()):
		// Keep a valid token rather than a broken one, for which RabbitMQ would close the connection.
		return !isBrokenToken(text, last)
	}
	return age >= writeTime || strings.HasSuffix(text, "\n") || !strings.HasSuffix(last, "\n")
}

// Parse returns a function that gives the value of secrets that belong together, such as a certificate and its key. It
// parses their texts whenever one has changed. If that fails, it keeps the last good value, so it never fails once it
// has succeeded.
func Parse[T any](parse func(texts []string) (T, error), sources ...Source) func() (T, error) {
	var (
		mu        sync.Mutex
		lastTexts []string // nil until a value is good
		lastGood  T
	)
	return func() (T, error) {
		mu.Lock()
		defer mu.Unlock()
		texts := make([]string, len(sources))
		for i, source := range sources {
			var err error
			if texts[i], err = source(); err != nil {
				return lastGood, err
			}
		}
		if lastTexts == nil || !slices.Equal(texts, lastTexts) {
			if value, err := parse(texts); err == nil {
				lastGood = value
			} else if lastTexts == nil {
				return lastGood, err
			}
			lastTexts = texts
		}
		return lastGood, nil
	}
}
