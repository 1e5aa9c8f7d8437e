package hosted_test

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// A service is a server with a hosted service's limits.
type service struct {
	broker, topic string
	env           []string
	// queueSettings and topicSettings are what the guide tells users to add to the two resources.
	queueSettings, topicSettings string
	// verifyCode is the exit code of "redeliver verify".
	verifyCode int
	// refusal is what Terraform says if the service is not supported. The command says it too if commandRefuses.
	refusal        string
	commandRefuses bool
}

var profiles = map[string]func(*testing.T) service{
	"Amazon MQ":              amazonMQ,
	"CloudAMQP":              cloudAMQP,
	"LavinMQ":                lavinMQ,
	"Amazon MSK with IAM":    func(t *testing.T) service { return kafkaWith(t, limits{loginsPerSecond: 4}) },
	"MSK Serverless":         func(t *testing.T) service { return kafkaWith(t, limits{versions: serverlessVersions}) },
	"Azure Event Hubs":       func(t *testing.T) service { return kafkaWith(t, limits{refusesCompression: true}) },
	"Kafka without configs":  withoutConfigs,
	"ElastiCache Serverless": elastiCacheServerless,
	"Synadia Cloud":          synadiaCloud,
}

// serverlessVersions has the lowest and highest versions that tchiotludo/akhq#1113 lists for MSK Serverless.
var serverlessVersions = map[kmsg.Key][2]int16{
	kmsg.Produce: {7, 9}, kmsg.Fetch: {10, 12}, kmsg.ListOffsets: {5, 6}, kmsg.Metadata: {7, 11},
	kmsg.OffsetCommit: {6, 8}, kmsg.OffsetFetch: {5, 7}, kmsg.FindCoordinator: {2, 3}, kmsg.JoinGroup: {4, 7},
	kmsg.Heartbeat: {2, 4}, kmsg.LeaveGroup: {2, 4}, kmsg.SyncGroup: {2, 5}, kmsg.DescribeGroups: {2, 5},
	kmsg.ListGroups: {2, 4}, kmsg.SASLHandshake: {1, 1}, kmsg.CreateTopics: {3, 7}, kmsg.DeleteTopics: {3, 6},
	kmsg.InitProducerID: {1, 4}, kmsg.OffsetForLeaderEpoch: {2, 4},
	// The excerpt does not reach these.
	kmsg.ApiVersions: {0, 4}, kmsg.SASLAuthenticate: {0, 2}, kmsg.DescribeConfigs: {1, 4},
	kmsg.IncrementalAlterConfigs: {0, 1}, kmsg.CreatePartitions: {0, 3}, kmsg.DeleteGroups: {0, 2},
}

func kafkaWith(t *testing.T, l limits) service {
	t.Helper()
	cluster, name := kafkatest.Shared(t), kafkatest.Name(t)
	topics, groups := kafkatest.TopicACL(name, kadm.OpAll), kafkatest.GroupACL(name, kadm.OpAll)
	topics.Prefixed, groups.Prefixed = true, true
	user := cluster.User(t, topics, groups)
	return service{broker: "kafka", topic: name, env: []string{
		"REDELIVER_KAFKA_BROKERS=" + limit(t, user.Brokers, l), "REDELIVER_KAFKA_SASL_MECHANISM=" + user.Mechanism,
		"REDELIVER_KAFKA_USERNAME=" + user.Username, "REDELIVER_KAFKA_PASSWORD=" + user.Password,
	}}
}

// withoutConfigs lacks DescribeConfigs, as Event Hubs did in 2019.
func withoutConfigs(t *testing.T) service {
	t.Helper()
	versions := maps.Clone(serverlessVersions)
	delete(versions, kmsg.DescribeConfigs)
	s := kafkaWith(t, limits{versions: versions})
	s.refusal = "the provider needs DescribeConfigs"
	return s
}

func rabbitMQ(b *rmqtest.Broker, vhost, endpoint string) service {
	return service{
		broker: "rabbitmq", topic: "orders",
		topicSettings: `bindings = [{ exchange = "amq.direct", routing_key = "orders" }]`,
		env: []string{
			"REDELIVER_RABBITMQ_ENDPOINTS=" + endpoint, "REDELIVER_RABBITMQ_AMQP_ENDPOINTS=amqp://" + b.Address(),
			"REDELIVER_RABBITMQ_USERNAME=" + b.Username(), "REDELIVER_RABBITMQ_PASSWORD=" + b.Password(),
			"REDELIVER_RABBITMQ_VHOST=" + vhost,
		},
	}
}

// withPolicies is a vhost with a policy and an operator policy for all queues.
func withPolicies(t *testing.T, policy, operatorPolicy map[string]any) service {
	t.Helper()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	for kind, definition := range map[string]map[string]any{"policies": policy, "operator-policies": operatorPolicy} {
		status, body := rmqtest.Request(t, b, http.MethodPut, "/api/"+kind+"/"+vhost+"/host",
			map[string]any{"pattern": ".*", "apply-to": "queues", "definition": definition})
		if status != http.StatusCreated {
			t.Fatalf("%s: %d %s", kind, status, body)
		}
	}
	return rabbitMQ(b, vhost, b.ManagementURL())
}

func amazonMQ(t *testing.T) service {
	t.Helper()
	return withPolicies(t,
		map[string]any{"max-length": 8_000_000, "overflow": "reject-publish"}, map[string]any{"queue-version": 2})
}

// cloudAMQP is a shared plan, which limits each queue and deletes it after 28 idle days.
func cloudAMQP(t *testing.T) service {
	t.Helper()
	s := withPolicies(t, map[string]any{"max-length": 10_000}, map[string]any{"expires": 28 * 86_400_000})
	s.queueSettings, s.verifyCode = `acknowledge_warnings = ["policy"]`, 1
	s.topicSettings += "\n" + s.queueSettings
	return s
}

// lavinMQ has LavinMQ's name for the version in the overview.
func lavinMQ(t *testing.T) service {
	t.Helper()
	b := rmqtest.Shared(t)
	target, err := url.Parse(b.ManagementURL())
	testkit.Must(t, err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Header.Del("Accept-Encoding")
		},
		ModifyResponse: func(r *http.Response) error {
			body, err := io.ReadAll(r.Body)
			_ = r.Body.Close()
			body = bytes.ReplaceAll(body, []byte(`"rabbitmq_version"`), []byte(`"lavinmq_version" `))
			r.Body = io.NopCloser(bytes.NewReader(body))
			return err
		},
	})
	t.Cleanup(proxy.Close)
	s := rabbitMQ(b, rmqtest.VHost(t, b), proxy.URL)
	s.refusal, s.commandRefuses = "is LavinMQ, which is not supported", true
	return s
}

// elastiCacheServerless is in cluster mode, and refuses TIME.
func elastiCacheServerless(t *testing.T) service {
	t.Helper()
	address, err := redistest.New(t, redistest.Options{Cluster: true}).SetUser(t.Context(), "app", "~* +@all -time")
	testkit.Must(t, err)
	return service{broker: "redis", topic: "orders", env: []string{"REDELIVER_REDIS_URL=" + address}}
}

// synadiaCloud demands a size limit for each stream.
func synadiaCloud(t *testing.T) service {
	t.Helper()
	server := natstest.New(t, natstest.Options{NoUsers: true, Config: `no_auth_user: app
		accounts { A { users: [{user: app}], jetstream { max_file: 1G, max_bytes_required: true } } }`})
	const size = "max_bytes = 10000000"
	return service{
		broker: "nats", topic: "orders", env: []string{"REDELIVER_NATS_URL=" + server.Address()},
		queueSettings: size, topicSettings: size,
	}
}
