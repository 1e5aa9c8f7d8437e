package driftsearch

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// Run makes a driver's changes, and prints the counts.
func Run[B Broker](t *testing.T, d Driver[B]) {
	t.Helper()
	testtier.Require(t, testtier.Terraform)
	d.checkCoverage(t)

	workspaces := map[string][]Change[B]{}
	for _, c := range d.selectChanges(t) {
		workspaces[c.Workspace] = append(workspaces[c.Workspace], c)
	}
	if shared := workspaces[""]; len(shared) > 0 {
		workspaces[""] = append(shared, Change[B]{Name: "untouched"})
	}

	counts := tally{}
	for _, name := range slices.Sorted(maps.Keys(workspaces)) {
		t.Run(cmp.Or(name, "shared"), func(t *testing.T) {
			r := d.newRound(t, workspaces[name], counts)
			r.create()
			r.change()
			r.judge()
			r.repair()
			r.judgeAgain()
		})
	}
	t.Logf("drift on %s:\n%s", d.Name, counts)
}

// checkCoverage fails the test if a setting of the broker has neither a change nor an exemption.
func (d Driver[B]) checkCoverage(t *testing.T) {
	if len(d.Settings) == 0 {
		t.Error("the driver found no settings on the broker")
	}

	var covered []string
	for _, c := range d.Changes {
		covered = append(covered, c.Settings...)
		if c.mustBeShown() && c.Effect == "" {
			t.Errorf("change %q states no effect", c.Name)
		}
	}

	for _, setting := range d.Settings {
		if !slices.Contains(covered, setting) && d.Exempt[setting] == "" {
			t.Errorf("the broker has the setting %q: add a change or an exemption", setting)
		}
	}
}

func (d Driver[B]) selectChanges(t *testing.T) []Change[B] {
	changes := slices.Clone(d.Changes)
	if text := os.Getenv("REDELIVER_SEARCH_CHANGES"); text != "" {
		pattern, err := regexp.Compile(text)
		testkit.Must(t, err)
		return slices.DeleteFunc(changes, func(c Change[B]) bool { return !pattern.MatchString(c.Name) })
	}

	if !testtier.IsFull() {
		changes = slices.DeleteFunc(changes, func(c Change[B]) bool { return c.Workspace != "" })
	}
	return testtier.Sample(t, d.Sample, changes)
}

func (d Driver[B]) newRound(t *testing.T, changes []Change[B], counts tally) *round[B] {
	broker := d.Open(t)
	r := &round[B]{t: t, broker: broker, workspace: newWorkspace(t, broker), counts: counts}

	prefix := "d" + strings.ToLower(rand.Text()[:5])
	for i, c := range changes {
		name := fmt.Sprintf("%s%03d", prefix, i)
		resources := strings.ReplaceAll(cmp.Or(c.Resources, d.Resources), "NAME", name)
		r.trials = append(r.trials, &trial[B]{Change: c, topic: &Topic{Name: name, Resources: resources}})
	}
	return r
}
