package main

import (
	"fmt"
	"strings"
)

// waitingRun is a contender's run behind failing messages.
type waitingRun struct {
	// Healthy is the rate of the healthy messages. Behind large bodies, it is the number that were handled.
	Healthy figure
	MiB     float64
	// Consumers is 0 except on RabbitMQ.
	Consumers float64
}

// waiting returns a run. The number of failing messages may have commas.
func (r results) waiting(broker, failing, bodyKB, contender string) (waitingRun, error) {
	title := fmt.Sprintf("%s, %s waiting of %s KB, %s: ",
		strings.ToLower(broker), strings.ReplaceAll(failing, ",", ""), bodyKB, contender)

	measure := "healthy rate"
	if bodyKB == "100" {
		measure = "healthy handled"
	}
	healthy, err := r.figure("waiting", title, measure)
	if err != nil {
		return waitingRun{}, err
	}

	memory, err := r.figure("waiting", title, "peak memory")
	if err != nil {
		return waitingRun{}, err
	}

	var consumers figure
	if broker == "RabbitMQ" {
		consumers, err = r.figure("waiting", title, "consumers")
	}
	return waitingRun{Healthy: healthy, MiB: memory.Value, Consumers: consumers.Value}, err
}
