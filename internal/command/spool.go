package command

import (
	"bytes"
	"io"
	"os"
)

// spoolMemory is the number of bytes from which a [spool] uses a file.
const spoolMemory = 1 << 20

// spool keeps output for later. Long output goes to a private temporary file. If that cannot be written, as in a
// read-only container, the rest stays in memory. A spool must be closed.
type spool struct {
	// file has the first fileSize bytes, and rest has the others.
	file      *privateFile
	fileSize  int64
	rest      []byte
	hasFailed bool
}

func (s *spool) add(text []byte) {
	s.rest = append(s.rest, text...)
	if len(s.rest) >= spoolMemory && !s.hasFailed {
		s.hasFailed = s.save() != nil
	}
}

func (s *spool) save() (err error) {
	if s.file == nil {
		if s.file, err = newPrivateFile("redeliver-inspect-"); err != nil {
			return err
		}
	}
	if _, err := s.file.Write(s.rest); err != nil {
		return err
	}

	s.fileSize += int64(len(s.rest))
	s.rest = s.rest[:0]
	return nil
}

func (s *spool) reader() io.Reader {
	if s.file == nil {
		return bytes.NewReader(s.rest)
	}
	return io.MultiReader(io.NewSectionReader(s.file, 0, s.fileSize), bytes.NewReader(s.rest))
}

func (s *spool) Close() {
	if s.file != nil {
		s.file.discard()
	}
}

// privateFile is a temporary file for messages.
type privateFile struct {
	*os.File
	isUnlinked bool
}

// newPrivateFile unlinks the file at once, so that a crash leaves no copy. Windows cannot remove an open file.
func newPrivateFile(prefix string) (*privateFile, error) {
	file, err := os.CreateTemp("", prefix)
	if err != nil {
		return nil, err
	}
	return &privateFile{File: file, isUnlinked: os.Remove(file.Name()) == nil}, nil
}

func (f *privateFile) discard() {
	_ = f.Close() // the content is no longer needed
	if !f.isUnlinked {
		_ = os.Remove(f.Name())
	}
}
