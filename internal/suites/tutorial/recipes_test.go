//go:build unix

package tutorial_test

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
)

// checkFanOutTrims adds the second service of the Redis guide. Both must get every entry, and none may stay.
func checkFanOutTrims(r *reader, server *redistest.Server) {
	const entries = 1500

	r.follow(section(r.t, guide(r.t, "redis"), "Several services"))
	r.apply()
	r.run(step{command: "mkdir billing; terraform output -raw billing_manifest >billing/orders.json"})
	r.run(step{command: fmt.Sprintf("seq %d | redeliver publish orders.json --jsonl - >published", entries)})

	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	defer cancel()

	owner := r.start(ctx, "CARRIER=rail ./worker 2>log")
	defer owner.interrupt()

	billing := r.start(ctx, "cd billing; CARRIER=rail ../worker 2>log")
	defer billing.interrupt()

	conn := server.Connect(r.t)
	for range time.Tick(50 * time.Millisecond) {
		length, err := conn.XLen(r.t.Context(), "orders").Result()
		if err != nil || ctx.Err() != nil {
			r.t.Fatalf("the stream keeps %d entries (error: %v)", length, err)
		}
		if length == 0 {
			break
		}
	}

	// The count omits the guide's own order, which may have been trimmed before the second group existed.
	for _, log := range []string{"log", "billing/log"} {
		r.run(step{command: "grep -c 'shipped [0-9]' " + log, output: fmt.Sprintln(entries)})
	}
}

// checkDeadLetterRetention changes the topic of the Kafka guide as dead_letters.md says.
func checkDeadLetterRetention(r *reader, cluster *kafkatest.Cluster, queue string) {
	r.save("orders.tf", blockWith(r.t, guide(r.t, "dead_letters"), "redeliver_kafka_dead_letter_queue"))
	r.apply()
	cluster.Sync(r.t)

	_, admin := cluster.Admin(r.t)
	topics, err := admin.DescribeTopicConfigs(r.t.Context(), queue)
	if err != nil {
		r.t.Fatal(err)
	}

	configs := map[string]string{}
	for _, config := range topics[0].Configs {
		configs[config.Key] = config.MaybeValue()
	}
	if got := configs["retention.ms"]; got != "2592000000" {
		r.t.Errorf("retention.ms is %q, want 30 days", got)
	}
}

// walkLocalDevelopment uses the manifest of the README's topic on a broker that lacks its queues.
func walkLocalDevelopment(r *reader) {
	r.env = append(r.env, "REDELIVER_RABBITMQ_VHOST="+r.useRabbitMQ())
	r.save("main.tf", blockWith(r.t, readPage(r.t, "README.md"), "required_providers"))

	// The subshell keeps Terraform's credentials from the page's commands.
	r.run(step{output: anyOutput, command: `(
		export REDELIVER_RABBITMQ_ENDPOINTS=http://localhost:15672
		export REDELIVER_RABBITMQ_USERNAME=guest REDELIVER_RABBITMQ_PASSWORD=guest
		terraform init
		terraform apply -auto-approve
		terraform output -raw manifest >orders.json
		terraform destroy -auto-approve
	)`})

	const published = "published ...\n"

	page := guide(r.t, "local_development")
	r.run(step{command: blockWith(r.t, page, "dev up orders.json\n"), output: anyOutput + published})

	r.save("order.pb", "order\n")
	r.replace("jq -c '.[]' fixtures.json", "seq 2") // the tests do not require jq
	r.run(step{command: blockWith(r.t, page, "--body-file"), output: strings.Repeat(published, 4)})
}

// apply applies the configuration, after which a plan must be empty.
func (r *reader) apply() {
	r.run(step{command: "terraform apply -auto-approve; terraform plan -detailed-exitcode", output: anyOutput})
}
