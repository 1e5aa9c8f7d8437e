package commandtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// Overview is the web page's list of topics.
type Overview struct {
	Notes  []string
	Topics []OverviewRow
}

// OverviewRow is one topic of an [Overview].
type OverviewRow struct {
	Name             string
	Consumers        int
	Problems, Unseen []string
	Verdict          struct {
		Pending          bool
		Errors, Warnings []struct{ Source, Problem string }
		Unchecked        []string
	}
}

// IsOK reports whether the row has nothing to report.
func (r OverviewRow) IsOK() bool {
	v := r.Verdict
	return !v.Pending && len(r.Problems)+len(r.Unseen)+len(v.Errors)+len(v.Warnings)+len(v.Unchecked) == 0
}

// CheckedOverview returns the overview of the page at a link, as soon as all its topics are checked.
func CheckedOverview(t *testing.T, link string) (overview Overview) {
	t.Helper()
	address, token, _ := strings.Cut(link, "#token=")

	testkit.WaitFor(t, func() (bool, string) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address+"api/overview", http.NoBody)
		testkit.Must(t, err)
		r.Header.Set("Authorization", "Bearer "+token)

		response, err := http.DefaultClient.Do(r)
		testkit.Must(t, err)
		defer response.Body.Close()

		overview = Overview{}
		testkit.Must(t, json.NewDecoder(response.Body).Decode(&overview))
		isPending := slices.ContainsFunc(overview.Topics, func(row OverviewRow) bool { return row.Verdict.Pending })
		return len(overview.Topics) > 0 && !isPending, fmt.Sprintf("%+v", overview)
	})
	return overview
}

// Overview starts the web page with these arguments, and returns its [CheckedOverview].
func (f *Shell) Overview(args string) Overview {
	f.T.Helper()
	return CheckedOverview(f.T, StartUI(f.T, f.Command("ui "+args), os.Interrupt))
}
