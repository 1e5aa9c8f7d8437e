package kafka_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

func TestIdleGroupRepeatsNothing(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, kafkatest.Options{Properties: map[string]string{
		"offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "1000",
	}})

	topics := map[string]*topic{}
	for name, instances := range map[string][][]kgo.Opt{
		"classic": {nil, nil},
		"KIP-848": {{kgo.ServerSideBalancer()}, {kgo.ServerSideBalancer()}},
		"static":  {{kgo.InstanceID("a"), kgo.SessionTimeout(10 * time.Second)}},
	} {
		topics[name] = provision(t, cluster, orders(t, partitions(2)))
		topics[name].finishAndStop(instances)
	}

	// This group is the last to become idle, so it is the last to expire.
	ordinary := provision(t, cluster, orders(t))
	testkit.WaitFor(t, func() (bool, string) {
		groups, err := ordinary.admin.DescribeGroups(t.Context(), topics["static"].group)
		return err == nil && len(groups[topics["static"].group].Members) == 0, "the static member is still in its group"
	})
	ordinary.commit(1, "")
	testkit.WaitFor(t, func() (bool, string) {
		commits, err := ordinary.admin.FetchOffsets(t.Context(), ordinary.group)
		return err == nil && len(commits) == 0, "an ordinary commit has not expired"
	})

	for name, o := range topics {
		var again calls
		o.consume(redeliver.Config{}, again.acking())
		o.untilEmpty()
		if n := len(again.all()); n > 0 {
			t.Errorf("%s: %d of 71 finished records ran again", name, n)
		}
	}
}

// finishAndStop has consumers finish 50 records and 20 replays, and stop at the same time. Another client has finished
// the only record of partition 1.
func (o *topic) finishAndStop(instances [][]kgo.Opt) {
	t := o.t
	o.produce(0, numbered("order", 50)...)
	o.produce(1, "finished")
	var finished kadm.Offsets
	finished.AddOffset(o.work, 1, 1, 0)
	testkit.Must(t, o.admin.CommitAllOffsets(t.Context(), o.group, finished))
	for range 20 {
		testkit.Must(t, o.client.ProduceSync(t.Context(), &kgo.Record{Topic: o.doc.WorkQueue.Kafka.ReplayTopic}).FirstErr())
	}

	var consumers []*kafka.Consumer
	for _, options := range instances {
		consumers = append(consumers, o.consume(redeliver.Config{}, new(calls).acking(), options...))
	}
	o.untilEmpty()

	var closing errgroup.Group
	for _, c := range consumers {
		closing.Go(c.Close)
	}
	testkit.Must(t, closing.Wait())
}
