package natsprovider_test

import (
	"context"
	"regexp"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// flow publishes to a subject, and acks each message at once.
func (w *workspace) flow(subject, stream, consumerName string) *testkit.Flow {
	consumer, err := w.js.Consumer(w.t.Context(), stream, consumerName)
	w.Must(err)

	send := func(ctx context.Context) error {
		_, err := w.js.Publish(ctx, subject, nil)
		return err
	}
	handle := func(ctx context.Context) error {
		m, err := consumer.Next(jetstream.FetchContext(ctx))
		if err != nil {
			return err
		}
		return m.DoubleAck(ctx)
	}
	return testkit.StartFlow(w.t, send, handle)
}

func TestDeleteRefusesArrivingMessages(t *testing.T) {
	w := setup(t)
	w.stream(jetstream.StreamConfig{Name: "bus", Retention: jetstream.InterestPolicy})
	w.stream(jetstream.StreamConfig{Name: "log"})
	w.Configure(topic("own"), topic("forced", accept), topic("interest", `existing_stream = "bus"`),
		topic("quiet", `existing_stream = "bus"`, `subjects = ["bus.quiet"]`),
		topic("kept", `existing_stream = "log"`)).Apply()
	w.Configure().Run(true, "plan", "-out=saved")

	own := w.flow("own", "own", "own-consumer")
	interest := w.flow("bus.a", "bus", "interest-consumer")
	w.flow("forced", "forced", "forced-consumer")
	w.publish("log.a")
	w.Must(w.next("log", "kept-consumer").DoubleAck(t.Context()))

	out := w.Run(false, "apply", "saved")
	out.Says(`Stream "own" still gets messages`, `Stream "bus" still gets messages`,
		"forced: Destruction complete", "quiet: Destruction complete")
	if !regexp.MustCompile(`kept: Destruction complete after [0-4]s`).MatchString(out.String()) {
		t.Errorf("topic %q was not deleted at once:\n%s", "kept", out)
	}
	own.StopAndExpectAll()
	interest.StopAndExpectAll()

	w.Apply().Says("2 destroyed")
}
