package rmqchange

import (
	"sync"
	"testing"

	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestKeyedLocksKeepOneNameApart(t *testing.T) {
	t.Parallel()
	var locks tfutil.KeyedLocks
	var wg sync.WaitGroup
	counts := map[string]*int{"a": new(int), "b": new(int), "c": new(int)}
	// Every pair of keys, in both orders: callers that waited for each other would never end.
	for _, keys := range [][]string{{"a", "b"}, {"b", "a"}, {"b", "c"}, {"c", "b"}, {"a", "c"}, {"c", "a"}, {"a", "a"}} {
		for range 50 {
			wg.Go(func() {
				defer locks.Lock(keys...)()
				*counts[keys[0]]++
				if keys[1] != keys[0] {
					*counts[keys[1]]++
				}
			})
		}
	}
	wg.Wait()
	if *counts["a"] != 250 || *counts["b"] != 200 || *counts["c"] != 200 {
		t.Errorf("counted %d, %d, %d", *counts["a"], *counts["b"], *counts["c"])
	}
}

func TestKeyedLocksLetOtherNamesThrough(t *testing.T) {
	t.Parallel()
	var locks tfutil.KeyedLocks
	defer locks.Lock("a", "b")()
	locks.Lock("c", "d")()
	locks.Lock()()
}

func TestCarriedBindingsAreGivenBackOnce(t *testing.T) {
	t.Parallel()
	rt := NewRuntime(tfutil.NewRun(types.StringNull(), types.StringNull()))
	queue := QueueObject("/", "orders")
	key := queue.Key()
	rt.NoteCreated(key)
	rt.NoteDeleted(queue, []rmqtopology.Binding{{Source: "x"}})
	if rt.WasCreated(key) {
		t.Error("what was deleted still counts as made by this run")
	}
	if got := rt.Deletions.TakeBindings(QueueObject("other", "orders")); len(got) != 0 {
		t.Errorf("another vhost's queue gets %v", got)
	}
	if got := rt.Deletions.TakeBindings(queue); len(got) != 1 {
		t.Errorf("given back: %v", got)
	}
	if got := rt.Deletions.TakeBindings(queue); len(got) != 0 {
		t.Errorf("given back twice: %v", got)
	}
}
