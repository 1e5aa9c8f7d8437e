package consume

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// topic is a provisioned topic. Its environment has a user with exactly the permissions of a consumer.
type topic struct {
	manifest  redeliver.Manifest
	env       []string
	publisher redeliver.Publisher
	// failed returns the bodies in a dead-letter or parked queue.
	failed func(*topology.ManifestTarget) []string
	// left counts the messages in the work queue.
	left func() int
	// seal ends the publishing. Only SQS needs that, where one policy applies to all clients.
	seal func()
	// kill ends the broker, if the topic has one of its own.
	kill func()
	// passwordVariable names the password in env. Without one, expire makes the broker refuse the credentials.
	passwordVariable string
	expire           func()
	// readOnly creates the guide's read-only user. It returns the changes to env, and the flags that discover the topic.
	readOnly func() (env []string, flags string)
}

type spec struct {
	retries   int
	sequenced bool
	// lease is how soon the messages of a killed consumer return; 0 is the default.
	lease time.Duration
	// delay replaces the short delay of a retry.
	delay time.Duration
}

func (s spec) retry(delay time.Duration) topology.RetryPolicy {
	delay = max(delay, s.delay)
	return topology.RetryPolicy{Strategy: topology.InPlace, MaxRetries: s.retries, Delays: []time.Duration{delay}}
}

type broker func(*testing.T, spec) topic

var brokers = map[string]broker{
	"rabbitmq": onRabbitMQ, "sqs": onSQS, "nats": onNATS, "redis": onRedis, "kafka": onKafka,
}

const delay = 100 * time.Millisecond

func parse(t *testing.T, doc topology.Manifest) redeliver.Manifest {
	t.Helper()
	m, err := redeliver.ParseManifest(doc.Encode())
	testkit.Must(t, err)
	return m
}

func login(t *testing.T, userURL string, envName func(string) string) []string {
	t.Helper()
	u, err := url.Parse(userURL)
	testkit.Must(t, err)
	user := u.User
	password, _ := user.Password()
	u.User = nil
	return []string{
		envName("url") + "=" + u.String(), envName("username") + "=" + user.Username(), envName("password") + "=" + password,
	}
}

func onRabbitMQ(t *testing.T, s spec) topic {
	t.Helper()
	return onNode(t, rmqtest.Shared(t), s)
}

func onNode(t *testing.T, b *rmqtest.Broker, s spec) (o topic) {
	t.Helper()
	vhost := rmqtest.VHost(t, b)
	orders := rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "orders", VHost: vhost}, Retry: s.retry(delay), Sequenced: s.sequenced,
		DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked", Park: topology.ParkPublish,
	}
	objects, err := orders.Build()
	testkit.Must(t, err)
	ch := rmqtest.Channel(t, b, vhost)
	for _, e := range objects.Exchanges {
		testkit.Must(t, ch.ExchangeDeclare(e.Name, e.Type, true, false, false, false, nil))
	}
	for _, q := range objects.Queues {
		_, err := ch.QueueDeclare(q.Name, true, false, false, false, amqp091.Table(q.Arguments))
		testkit.Must(t, err)
	}
	for _, b := range objects.Bindings {
		testkit.Must(t, ch.QueueBind(b.Destination, b.RoutingKey, b.Source, false, nil))
	}
	doc, err := orders.Manifest()
	testkit.Must(t, err)
	may, err := rmqtopology.Permissions(doc, topology.AccessConsumer)
	testkit.Must(t, err)
	user, password := rmqtest.User(t, b, vhost, may.Configure, may.Write, may.Read)
	o.manifest, o.env = parse(t, doc), []string{
		config.EnvName("amqp_endpoints") + "=amqp://" + b.Address(),
		config.EnvName("username") + "=" + user, config.EnvName("password") + "=" + password,
	}
	o.passwordVariable = config.EnvName("password")
	o.publisher, err = rabbitmq.OpenPublisher(t.Context(), rabbitmq.Config{URL: b.AMQPURL(vhost), Manifest: o.manifest})
	testkit.Must(t, err)
	o.readOnly = func() ([]string, string) {
		none := documented(t, "RabbitMQ | configure, write and read")[0]
		user, password := rmqtest.User(t, b, vhost, none, none, none, documented(t, "RabbitMQ | user tag")...)
		return []string{
			config.EnvName("endpoints") + "=" + b.ManagementURL(), config.EnvName("vhost") + "=" + vhost,
			config.EnvName("username") + "=" + user, config.EnvName("password") + "=" + password,
		}, ""
	}
	drained := map[string][]string{}
	o.failed = func(q *topology.ManifestTarget) []string {
		for _, d := range rmqtest.Drain(t, b, vhost, q.Name) {
			drained[q.Name] = append(drained[q.Name], string(d.Body))
		}
		return drained[q.Name]
	}
	o.left = func() int { return rmqtest.Depth(t, b, vhost, doc.WorkQueue.Name) }
	return o
}

func onSQS(t *testing.T, s spec) (o topic) {
	t.Helper()
	service := fake.New()
	server := httptest.NewServer(service)
	t.Cleanup(server.Close)
	orders := sqstopology.Spec{
		Identity: sqstopology.Identity{Topic: "orders", Region: fake.Region, Account: fake.Account}, Endpoint: server.URL,
		DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked", Park: topology.ParkPublish, Retry: s.retry(time.Second),
	}
	if s.lease > 0 {
		orders.VisibilityTimeout = s.lease
	}
	service.CreateQueue(t, orders.DeadLetterQueue, nil)
	service.CreateQueue(t, orders.ParkedQueue, nil)
	attributes, err := orders.Attributes()
	testkit.Must(t, err)
	service.CreateQueue(t, "orders", attributes.NonEmpty())
	doc, err := orders.Manifest()
	testkit.Must(t, err)
	o.manifest, o.env = parse(t, doc), []string{
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ENDPOINT_URL=" + server.URL, "AWS_ENDPOINT_URL_SQS=" + server.URL, "AWS_ENDPOINT_URL_STS=" + server.URL,
	}
	o.publisher, err = sqs.OpenPublisher(t.Context(), sqs.Config{Client: service.Client(), Manifest: o.manifest})
	testkit.Must(t, err)
	o.failed = func(q *topology.ManifestTarget) (bodies []string) {
		for _, m := range service.Messages(q.Name) {
			bodies = append(bodies, m.Body)
		}
		return bodies
	}
	o.left = func() int { return len(service.Messages("orders")) }
	o.readOnly = func() ([]string, string) {
		allowed := documented(t, "Amazon SQS | actions")
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			action := strings.Replace(r.Header.Get("X-Amz-Target"), "AmazonSQS.", "sqs:", 1)
			if !slices.Contains(allowed, action) {
				t.Errorf("the read-only user sent %q", action)
			}
			service.ServeHTTP(w, r)
		}))
		t.Cleanup(front.Close)
		return []string{"AWS_ENDPOINT_URL_SQS=" + front.URL}, "--region " + fake.Region
	}
	o.expire = func() {
		const code = "InvalidClientTokenId"
		service.Fail("DeleteMessageBatch", -1, &fake.Error{Shape: code, Query: code, Status: http.StatusForbidden})
	}
	o.seal = func() {
		policy, _, err := sqstopology.IAMPolicy(doc, topology.AccessConsumer)
		testkit.Must(t, err)
		service.Enforce(t, policy)
	}
	return o
}

func onNATS(t *testing.T, s spec) (o topic) {
	t.Helper()
	server := natstest.New(t, natstest.Options{})
	doc := server.Provision(t, natstopology.Spec{
		Names: topology.Names{Topic: "orders"}, DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked",
		Retry: s.retry(delay), AckWait: s.lease,
	})
	o.manifest, o.env = parse(t, doc), login(t, server.URLForRole(t, doc, topology.AccessConsumer), natsadmin.EnvName)
	o.passwordVariable = natsadmin.EnvName("password")
	var err error
	o.publisher, err = nats.OpenPublisher(t.Context(), nats.Config{URL: server.URL(), Manifest: o.manifest})
	testkit.Must(t, err)
	_, js := server.Connect(t)
	read := map[string][]string{}
	o.failed = func(q *topology.ManifestTarget) []string {
		stream, err := js.Stream(t.Context(), q.Name)
		testkit.Must(t, err)
		for next := uint64(len(read[q.Name])) + 1; next <= stream.CachedInfo().State.LastSeq; next++ {
			m, err := stream.GetMsg(t.Context(), next)
			testkit.Must(t, err)
			read[q.Name] = append(read[q.Name], string(m.Data))
		}
		return read[q.Name]
	}
	o.left = func() int {
		stream, err := js.Stream(t.Context(), "orders")
		testkit.Must(t, err)
		return int(stream.CachedInfo().State.Msgs)
	}
	o.readOnly = func() ([]string, string) {
		list := func(row string) string { return `["` + strings.Join(documented(t, row), `","`) + `"]` }
		user, err := server.SetUser(t.Context(), "monitor",
			`{"publish":`+list("NATS | publish")+`,"subscribe":`+list("NATS | subscribe")+`}`)
		testkit.Must(t, err)
		return login(t, user, natsadmin.EnvName), "--nats"
	}
	o.kill = func() { testkit.Must(t, server.Kill(0)) }
	return o
}

func onRedis(t *testing.T, s spec) topic {
	t.Helper()
	return onServer(t, redistest.New(t, redistest.Options{}), s)
}

func onServer(t *testing.T, server *redistest.Server, s spec) (o topic) {
	t.Helper()
	doc := server.Provision(t, redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: "orders"}}, Retry: s.retry(delay), Lease: s.lease,
		DeadLetterQueue: "{orders}-dlq", ParkedQueue: "{orders}-parked",
	})
	o.manifest, o.env = parse(t, doc), login(t, server.URLForRole(t, doc, topology.AccessConsumer), redisadmin.EnvName)
	o.passwordVariable = redisadmin.EnvName("password")
	var err error
	o.publisher, err = redis.OpenPublisher(t.Context(), redis.Config{URL: server.URL(), Manifest: o.manifest})
	testkit.Must(t, err)
	client := server.Client()
	t.Cleanup(func() { _ = client.Close() })
	o.failed = func(q *topology.ManifestTarget) (bodies []string) {
		entries, err := client.XRange(t.Context(), q.Redis.Stream, "-", "+").Result()
		testkit.Must(t, err)
		for _, e := range entries {
			bodies = append(bodies, e.Values["payload"].(string))
		}
		return bodies
	}
	o.left = func() int {
		stream := doc.WorkQueue.Redis.Stream
		groups, err := client.XInfoGroups(t.Context(), stream).Result()
		testkit.Must(t, err)
		unread, err := client.XRange(t.Context(), stream, "("+groups[0].LastDeliveredID, "+").Result()
		testkit.Must(t, err)
		return int(groups[0].Pending) + len(unread)
	}
	o.readOnly = func() ([]string, string) {
		user, err := server.SetUser(t.Context(), "monitor", strings.Join(documented(t, "Redis | ACL rules"), " "))
		testkit.Must(t, err)
		return login(t, user, redisadmin.EnvName), "--redis"
	}
	o.kill = server.Kill
	return o
}

func onKafka(t *testing.T, s spec) topic {
	t.Helper()
	return onCluster(t, kafkatest.Shared(t), s)
}

func onCluster(t *testing.T, cluster *kafkatest.Cluster, s spec) (o topic) {
	t.Helper()
	orders := kafkatopology.Spec{Retry: s.retry(delay), Sequenced: s.sequenced}
	orders.Topic, orders.Partitions = kafkatest.Name(t), 2
	orders.DeadLetterQueue = orders.FailureTopic(topology.RoleDeadLetter)
	orders.ParkedQueue = orders.FailureTopic(topology.RoleParked)
	doc := cluster.Provision(t, orders)
	user, root := cluster.UserFor(t, doc, topology.AccessConsumer), cluster.Config()
	o.manifest, o.env = parse(t, doc), []string{
		kafkaadmin.EnvName("brokers") + "=" + user.Address(), kafkaadmin.EnvName("sasl_mechanism") + "=" + user.Mechanism,
		kafkaadmin.EnvName("username") + "=" + user.Username, kafkaadmin.EnvName("password") + "=" + user.Password,
	}
	o.passwordVariable = kafkaadmin.EnvName("password")
	var err error
	o.publisher, err = kafka.OpenPublisher(t.Context(), kafka.Config{
		Brokers: root.Brokers, Manifest: o.manifest,
		SASL: kafka.SASL{Mechanism: root.Mechanism, Username: root.Username, Password: root.Password},
	})
	testkit.Must(t, err)
	o.readOnly = func() ([]string, string) {
		acls := []kafkatest.ACL{kafkatest.TopicACL(orders.Topic), kafkatest.GroupACL(orders.Topic)}
		for i, kind := range []string{"topics", "groups"} {
			for _, name := range documented(t, "Kafka | operations on all "+kind) {
				var operation kadm.ACLOperation
				testkit.Must(t, operation.UnmarshalText([]byte(name)))
				acls[i].Prefixed, acls[i].Operations = true, append(acls[i].Operations, operation)
			}
		}
		return []string{kafkaadmin.EnvName("username") + "=" + cluster.User(t, acls...).Username}, "--kafka"
	}
	_, admin := cluster.Admin(t)
	size := func(name string) (n int) {
		ends, err := admin.ListEndOffsets(t.Context(), name)
		testkit.Must(t, err)
		testkit.Must(t, ends.Error())
		ends.Each(func(end kadm.ListedOffset) { n += int(end.Offset) })
		return n
	}
	reader, _ := cluster.Admin(t, kgo.ConsumeTopics(orders.DeadLetterQueue, orders.ParkedQueue), kgo.FetchMaxWait(delay))
	read := map[string][]string{}
	o.failed = func(q *topology.ManifestTarget) []string {
		for n := size(q.Kafka.Topic); len(read[q.Kafka.Topic]) < n; {
			fetches := reader.PollFetches(t.Context())
			testkit.Must(t, fetches.Err())
			for r := range fetches.RecordsAll() {
				read[r.Topic] = append(read[r.Topic], string(r.Value))
			}
		}
		return slices.Clone(read[q.Kafka.Topic])
	}
	o.left = func() int {
		work := doc.WorkQueue.Kafka
		n := size(work.Topic)
		commits, _ := admin.FetchOffsets(t.Context(), work.Group) // a new group has none
		for _, commit := range commits[work.Topic] {
			n -= int(max(0, commit.At))
		}
		return n
	}
	return o
}
