package main

import (
	"fmt"
	"math"
	"strings"
)

// lowerBound is the note that bench/network gives a figure whose measurement was cut short.
const lowerBound = "lower bound"

// deployRun has the table's texts for a contender's rolling deploy.
type deployRun struct {
	Wait     string
	Repeated string
}

// deploy returns a run. The number of failing messages may have commas.
func (r results) deploy(broker, failing, contender string) (deployRun, error) {
	title := fmt.Sprintf("%s, %s waiting, %s: ", strings.ToLower(broker), strings.ReplaceAll(failing, ",", ""), contender)

	waiting, err := r.figure("deploy", title, "waiting")
	if err != nil {
		return deployRun{}, err
	}
	if strings.HasSuffix(waiting.Note, "stalled") {
		return deployRun{Wait: "stalls at " + formatCount(waiting.Value), Repeated: "not run"}, nil
	}

	wait, err := r.figure("deploy", title, "longest wait")
	if err != nil {
		return deployRun{}, err
	}
	repeated, err := r.figure("deploy", title, "repeated")
	if err != nil {
		return deployRun{}, err
	}

	run := deployRun{Wait: fmt.Sprintf("%.2f s", wait.Value), Repeated: formatCount(repeated.Value)}
	if wait.Note == lowerBound {
		run.Wait = fmt.Sprintf("over %.0f s", math.Floor(wait.Value))
	}
	if repeated.Note == lowerBound {
		run.Repeated = "at least " + run.Repeated
	}
	return run, nil
}
