package harness

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"text/tabwriter"
)

// busyLoad is the load average above which other processes were using the machine.
const busyLoad = 3

// Report is the result of a program.
type Report struct {
	// Setting says what was measured, such as the broker's version and the size of a run.
	Setting string
	Figures []Figure
}

func (r Report) print(out io.Writer, m machine) error {
	fmt.Fprintf(out, "\n%s\n%s; load average at the start %.2f\n", r.Setting, m.description, m.load)
	if m.load > busyLoad {
		fmt.Fprintln(out, "THE MACHINE WAS BUSY: take none of these figures for more than a hint.")
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nfigure\tvalue\tbaseline\tratio\tunit\trounds\tload\tgoal\tnote")
	for _, f := range r.Figures {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%d\t%.2f\t%s\t%s\n", f.Name, formatNumber(f.Value), formatNumber(f.Baseline),
			formatNumber(f.Ratio), f.Unit, f.Rounds, f.Load, f.Goal, f.Note)
	}
	return w.Flush()
}

// record is an element of a results file. Each names its setting and its machine, so that it can be quoted alone.
type record struct {
	Figure
	Setting string `json:"setting"`
	Machine string `json:"machine"`
}

func (r Report) write(path string, m machine) error {
	records := make([]record, len(r.Figures))
	for i, f := range r.Figures {
		records[i] = record{f, r.Setting, m.description}
	}
	text, err := json.MarshalIndent(records, "", "  ")
	if err == nil {
		err = os.WriteFile(path, append(text, '\n'), 0o644)
	}
	if err != nil {
		return fmt.Errorf("writing the results: %w", err)
	}
	return nil
}
