package applysearch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Item is the placeholder for an instance's name in the string attributes of [Driver.Lists].
const Item = "ITEM"

// listEstate returns a configuration that repeats each resource of [Driver.Lists] once per letter, by count or
// for_each. Each resource is declared a second time, under another name and with delete_non_empty = true, because even
// that setting must not delete a queue that is still configured.
func (d Driver) listEstate(letters string, useForEach bool) Estate {
	items := "[" + topology.QuotedList(strings.Split(letters, "")) + "]"
	metaArguments, item := Attributes{"count": fmt.Sprint(len(letters))}, items+"[count.index]"
	if useForEach {
		metaArguments, item = Attributes{"for_each": "toset(" + items + ")"}, "each.key"
	}
	e := Estate{Resources: map[string]Attributes{}}
	for list, attributes := range d.Lists {
		for address, deleteNonEmpty := range map[string]string{list: "", list + "2": "true"} {
			_, label, _ := strings.Cut(address, ".")
			resource := Attributes{"delete_non_empty": deleteNonEmpty}
			for path, value := range attributes {
				resource[path] = strings.ReplaceAll(value, Item, label+"${"+item+"}")
			}
			maps.Copy(resource, metaArguments)
			e.Resources[address] = resource
		}
	}
	return e
}

// checkShifts removes, inserts and swaps items of lists that resources index with count.index, so that queues pass from
// one resource address to another. Terraform orders none of those changes, so the plan must refuse each list. The
// queues are empty, because messages would be another reason to refuse. The labels A2, A4 and A5 in failures name the
// guarantees in doc.go.
func (d Driver) checkShifts(t *testing.T) {
	broker := d.Open(t, d.listEstate("abc", false))
	if watcher, ok := broker.(WriteWatcher); ok {
		watcher.WatchWrites(func() {})
	}
	w := newWorkspace(t, broker)
	run := func(e Estate, command string, args ...string) result {
		if err := w.writeConfig(e); err != nil {
			t.Fatal(err)
		}
		r, err := w.run(t.Context(), nil, command, args...)
		if err != nil || command == "apply" && !r.ok {
			t.Fatalf("the %s failed: %v\n%s", command, err, r.errors)
		}
		return r
	}
	run(d.listEstate("abcd", false), "apply", "-auto-approve")
	run(d.listEstate("abc", false), "apply", "-auto-approve") // removing the last item shifts nothing
	for _, letters := range []string{"ac", "bc", "zabc", "bac"} {
		e := d.listEstate(letters, false)
		plan := run(e, "plan")
		for _, list := range e.Addresses() {
			// Find this list's errors by address. Terraform gives no address to the error of a destroy, so also match
			// the name of the last item, "c", whose instance is destroyed if the list shrinks.
			_, label, _ := strings.Cut(list, ".")
			refusals := slices.DeleteFunc(slices.Clone(plan.errors), func(d diagnostic) bool {
				return !strings.HasPrefix(d.Address, list+"[") && !strings.Contains(d.Summary, label+"c")
			})
			if len(refusals) == 0 {
				t.Errorf("A2: %s from abc to %s: the plan takes away a queue that is still configured", list, letters)
			} else if !strings.Contains(fmt.Sprint(refusals), "count to for_each") {
				t.Errorf("A5: %s from abc to %s: no advice works:\n%s", list, letters, refusals)
			}
		}
	}
	forEachEstate := d.listEstate("ac", true)
	for _, list := range forEachEstate.Addresses() {
		w.config += fmt.Sprintf("moved {\nfrom = %s[0]\nto = %[1]s[\"a\"]\n}\n", list)
		w.config += fmt.Sprintf("moved {\nfrom = %s[2]\nto = %[1]s[\"c\"]\n}\n", list)
	}
	run(forEachEstate, "apply", "-auto-approve")
	if plan := run(forEachEstate, "plan"); !plan.ok || len(plan.changedAddresses) > 0 {
		t.Errorf("A4: the next plan changes %v: %s", plan.changedAddresses, plan.errors)
	}
}
