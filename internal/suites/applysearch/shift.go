package applysearch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Item stands for an instance's own name in the quoted texts of [Driver.Lists].
const Item = "ITEM"

// listed gives each of the driver's lists one instance for each letter, by count or by for_each. Each list has a twin
// with delete_non_empty, which does not ask for the deletion of a queue that is still configured.
func (d Driver) listed(letters string, keyed bool) Estate {
	items := "[" + topology.QuotedList(strings.Split(letters, "")) + "]"
	repeat, item := Attributes{"count": fmt.Sprint(len(letters))}, items+"[count.index]"
	if keyed {
		repeat, item = Attributes{"for_each": "toset(" + items + ")"}, "each.key"
	}
	e := Estate{Resources: map[string]Attributes{}}
	for list, attributes := range d.Lists {
		for address, accepts := range map[string]string{list: "", list + "2": "true"} {
			_, label, _ := strings.Cut(address, ".")
			own := Attributes{"delete_non_empty": accepts}
			for path, value := range attributes {
				own[path] = strings.ReplaceAll(value, Item, label+"${"+item+"}")
			}
			maps.Copy(own, repeat)
			e.Resources[address] = own
		}
	}
	return e
}

// checkShifts edits count lists, so that queues pass from one address to another. Terraform orders none of those
// changes, so the plan must refuse each list. The queues are empty, because messages would be another reason to refuse.
func (d Driver) checkShifts(t *testing.T) {
	broker := d.Open(t, d.listed("abc", false))
	if watcher, ok := broker.(WriteWatcher); ok {
		watcher.WatchWrites(func() {})
	}
	w := newWorkspace(t, broker)
	run := func(e Estate, command string, args ...string) result {
		if err := w.configure(e); err != nil {
			t.Fatal(err)
		}
		r, err := w.run(t.Context(), nil, command, args...)
		if err != nil || command == "apply" && !r.ok {
			t.Fatalf("the %s failed: %v\n%s", command, err, r.errors)
		}
		return r
	}
	run(d.listed("abcd", false), "apply", "-auto-approve")
	run(d.listed("abc", false), "apply", "-auto-approve") // the end of a list shifts nothing
	for _, letters := range []string{"ac", "bc", "zabc", "bac"} {
		e := d.listed(letters, false)
		plan := run(e, "plan")
		for _, list := range e.Addresses() {
			// Terraform gives no address to the error of a destroy.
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
	advised := d.listed("ac", true)
	for _, list := range advised.Addresses() {
		w.config += fmt.Sprintf("moved {\nfrom = %s[0]\nto = %[1]s[\"a\"]\n}\n", list)
		w.config += fmt.Sprintf("moved {\nfrom = %s[2]\nto = %[1]s[\"c\"]\n}\n", list)
	}
	run(advised, "apply", "-auto-approve")
	if plan := run(advised, "plan"); !plan.ok || len(plan.changed) > 0 {
		t.Errorf("A4: the next plan changes %v: %s", plan.changed, plan.errors)
	}
}
