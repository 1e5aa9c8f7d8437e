package command

import (
	"bytes"
	"io"
	"testing"
)

func TestSpoolBoundsItsMemory(t *testing.T) {
	t.Parallel()
	var s spool
	defer s.Close()

	var want []byte
	for i := range 50 {
		text := bytes.Repeat([]byte{byte(i)}, spoolMemory/7)
		want = append(want, text...)
		s.add(text)
	}

	if cap(s.rest) > 2*spoolMemory {
		t.Errorf("%d of %d bytes are in memory", cap(s.rest), len(want))
	}
	if got, err := io.ReadAll(s.reader()); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
	}
}
