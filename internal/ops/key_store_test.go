package ops

import (
	"strconv"
	"testing"
)

func TestKeyStoreReturnsEachKeyAsOftenAsItWasAdded(t *testing.T) {
	t.Parallel()
	const keys = 2 * keysInMemory
	store := newKeyStore()
	defer store.close()

	for i := range 2 * keys {
		if err := store.add(strconv.Itoa(i % keys)); err != nil {
			t.Fatal(err)
		}
	}
	if len(store.first) > keysInMemory {
		t.Errorf("%d keys are in memory", len(store.first))
	}

	for i := range 3 * keys {
		if isFound, err := store.has(strconv.Itoa(i % keys)); err != nil || isFound != (i < 2*keys) {
			t.Fatalf("has %d: %t, %v", i, isFound, err)
		}
		if isTaken, err := store.take(strconv.Itoa(i % keys)); err != nil || isTaken != (i < 2*keys) {
			t.Fatalf("take %d: %t, %v", i, isTaken, err)
		}
	}
}
