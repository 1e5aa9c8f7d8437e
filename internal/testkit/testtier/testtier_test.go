package testtier

import (
	"slices"
	"testing"
)

func TestWhatEachRunProvides(t *testing.T) {
	t.Parallel()
	all := []Need{Time, Terraform, RabbitMQ, OwnRabbitMQ, Kafka, Server}
	const amqpURL = "REDELIVER_TEST_AMQP_URL"
	makeTest := map[string]string{EnvTier: tierQuick, amqpURL: "amqp://", "TF_ACC": "1"}

	for name, c := range map[string]struct {
		run  run
		env  map[string]string
		want []Need
	}{
		"go test":           {want: []Need{Time}},
		"another CI":        {env: map[string]string{"CI": "true"}, want: []Need{Time}},
		"exported RabbitMQ": {env: map[string]string{amqpURL: "amqp://"}, want: []Need{Time, RabbitMQ}},
		"exported Kafka":    {env: map[string]string{"REDELIVER_TEST_KAFKA_BROKERS": "k"}, want: []Need{Time, Kafka}},
		"TF_ACC":            {env: map[string]string{"TF_ACC": "1"}, want: []Need{Time, Terraform, Kafka, Server}},
		"make test":         {env: makeTest, want: []Need{Terraform}},
		"main path":         {run: run{isMainPath: true}, env: makeTest, want: []Need{Time, Terraform, RabbitMQ}},
		"make test-brokers": {env: map[string]string{EnvTier: tierBrokers}, want: all},
		"-short":            {run: run{isShort: true}, env: map[string]string{EnvTier: tierBrokers}},
	} {
		c.run.getenv = func(name string) string { return c.env[name] }
		got := slices.DeleteFunc(slices.Clone(all), func(need Need) bool { return !c.run.provides(need) })

		if !slices.Equal(got, c.want) {
			t.Errorf("%s provides %q, want %q", name, got, c.want)
		}
	}
}
