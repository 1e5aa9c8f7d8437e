package ops

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"os"
)

const (
	// keysInMemory is how many keys a [keyStore] takes before it needs a file.
	keysInMemory = 10_000
	// keyBuckets is the number of chains in the file. Their heads take 4 MiB.
	keyBuckets = 1 << 20

	// A record in the file is the number of the next record in its chain, and a key's digest. Numbers start at 1.
	linkBytes   = 4
	digestBytes = 16
	recordBytes = linkBytes + digestBytes
)

type keyDigest [digestBytes]byte

func digestOf(key string) keyDigest {
	sum := sha256.Sum256([]byte(key))
	return keyDigest(sum[:digestBytes])
}

func (d keyDigest) bucket() uint32 { return binary.BigEndian.Uint32(d[:]) % keyBuckets }

// keyStore is like [KeyCounts], but its memory is bounded: further keys go to a hash table in a temporary file.
type keyStore struct {
	first map[keyDigest]int

	file        *os.File
	needsRemove bool
	heads       []uint32
	records     uint32
}

func newKeyStore() *keyStore { return &keyStore{first: map[keyDigest]int{}} }

func (s *keyStore) add(key string) error {
	digest := digestOf(key)
	if len(s.first) < keysInMemory {
		s.first[digest]++
		return nil
	}

	if s.file == nil {
		file, err := os.CreateTemp("", "redeliver-selection-")
		if err != nil {
			return keyFileError(err)
		}
		s.file = file
		s.needsRemove = os.Remove(file.Name()) != nil // Windows cannot unlink an open file
		s.heads = make([]uint32, keyBuckets)
	}

	link := binary.BigEndian.AppendUint32(nil, s.heads[digest.bucket()])
	if _, err := s.file.WriteAt(append(link, digest[:]...), recordOffset(s.records+1)); err != nil {
		return keyFileError(err)
	}
	s.records++
	s.heads[digest.bucket()] = s.records
	return nil
}

func (s *keyStore) has(key string) (bool, error) {
	if s.first[digestOf(key)] > 0 {
		return true, nil
	}

	isTaken, err := s.take(key)
	if !isTaken {
		return false, err
	}
	return true, s.add(key)
}

// take removes one copy of a key, and reports whether the store had it.
func (s *keyStore) take(key string) (bool, error) {
	digest := digestOf(key)
	if isTaken := take(s.first, digest); isTaken || s.file == nil {
		return isTaken, nil
	}

	var record [recordBytes]byte
	var previous uint32
	for current := s.heads[digest.bucket()]; current != 0; {
		if _, err := s.file.ReadAt(record[:], recordOffset(current)); err != nil {
			return false, keyFileError(err)
		}
		next := binary.BigEndian.Uint32(record[:])

		switch {
		case keyDigest(record[linkBytes:]) != digest:
			previous = current
			current = next
		case previous == 0:
			s.heads[digest.bucket()] = next
			return true, nil
		default:
			if _, err := s.file.WriteAt(record[:linkBytes], recordOffset(previous)); err != nil {
				return false, keyFileError(err)
			}
			return true, nil
		}
	}
	return false, nil
}

func (s *keyStore) close() {
	if s.file != nil {
		_ = s.file.Close() // its content is no longer needed
	}
	if s.needsRemove {
		_ = os.Remove(s.file.Name()) // the system clears its temporary directory eventually
	}
}

func recordOffset(number uint32) int64 { return int64(number-1) * recordBytes }

func keyFileError(err error) error {
	return fmt.Errorf("cannot store the selection: %w; set TMPDIR to a writable directory with free space", err)
}
