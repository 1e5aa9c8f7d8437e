package main

// The chart's measures, in pixels.
const (
	chartTop  = 66
	barPitch  = 19
	brokerGap = 14
	// fullWidth is the width of a bar at fullRate, which is the limit of 64 workers at 10 ms.
	fullWidth = 520
	fullRate  = 6400
)

// bar is a row of the chart.
type bar struct {
	// Broker is set in the first row of each broker.
	Broker       string
	Label, Color string
	Rate         float64
	Y, Width     int
}

// Bars returns the rates at a round trip of 20 ms, with bodies of 1 KB.
func (r results) Bars() ([]bar, error) {
	peers := map[string]string{"RabbitMQ": "Watermill", "NATS": "Watermill", "Redis": "asynq", "Kafka": "Watermill"}

	var bars []bar
	y := chartTop
	for _, broker := range []string{"RabbitMQ", "NATS", "Redis", "Kafka", "SQS"} {
		styles := map[string]bar{
			"default":   {Broker: broker, Label: "redeliver", Color: "#6639ba"},
			"peer":      {Label: peers[broker], Color: "#8c959f"},
			"unbounded": {Label: "unbounded loop", Color: "#c8d1da"},
		}

		for _, contender := range []string{"default", "peer", "unbounded"} {
			b := styles[contender]
			if b.Label == "" {
				continue
			}
			run, err := r.network(broker, "20", "1", contender)
			if err != nil {
				return nil, err
			}

			b.Rate = run.Rate
			b.Y = y
			b.Width = int(run.Rate / fullRate * fullWidth)
			bars = append(bars, b)
			y += barPitch
		}
		y += brokerGap
	}
	return bars, nil
}
