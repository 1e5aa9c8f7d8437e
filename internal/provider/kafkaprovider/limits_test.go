package kafkaprovider_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

func TestPlanRefusesADeleteThatKafkaForbids(t *testing.T) {
	t.Parallel()
	properties := map[string]string{"delete.topic.enable": "false"}
	w := newWorkspace(t, kafkatest.New(t, kafkatest.Options{Properties: properties}))
	w.with(lone()).Apply()
	w.Run(false, "plan", "-destroy").Says("delete.topic.enable=false", "removed block")
	w.Run(false, "plan", "-replace=redeliver_kafka_topic.a").Says("delete.topic.enable=false")
	w.with(lone(`name = "@-new"`)).Apply().Says("is retired")
}

func TestReplacementIsValidatedBeforeTheDelete(t *testing.T) {
	w := setup(t)
	const replace = "-replace=redeliver_kafka_topic.a"
	w.with(lone()).Apply()
	w.Run(true, "plan", replace)
	w.with(lone(`extra_configs = { "made.up" = "1" }`)).Run(false, "plan", replace).Says("made.up")
}

func TestPlanWarnsIfTheUserMayNotDelete(t *testing.T) {
	w := setup(t)
	w.with(dlq()).Apply()
	topics := kafkatest.TopicACL(w.prefix, kadm.OpDescribe, kadm.OpDescribeConfigs)
	groups := kafkatest.GroupACL(w.prefix, kadm.OpDescribe)
	topics.Prefixed, groups.Prefixed = true, true
	user := w.cluster.User(t, topics, groups)
	w.connect(kafkatest.SASL, login(user.Mechanism, user.Username, user.Password))
	w.with(dlq()).Run(true, "plan", "-destroy").Says("allow the user Delete")
}
