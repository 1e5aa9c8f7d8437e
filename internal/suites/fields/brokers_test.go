package fields

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http/httptest"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	natsio "github.com/nats-io/nats.go"
	"github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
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

const delay = time.Second

// variant is a kind of topic.
type variant struct {
	strategy topology.Strategy
	// sends makes the consumer send dead letters on SQS. migrated recreates the work queue before the first delivery.
	sequenced, sends, migrated bool
	// maxSize limits a message on SQS, NATS and Kafka, and a field on Redis.
	maxSize int
	// padding is the length of a header that sendBody adds on RabbitMQ and NATS.
	padding int
	// proxy, if set, carries the library's connections.
	proxy *tcpproxy.Proxy
	// logger, if set, gets the consumer's log.
	logger *slog.Logger
}

func (v variant) consumer() redeliver.Config {
	return redeliver.Config{Logger: cmp.Or(v.logger, quiet.Logger)}
}

// through returns the URL under which the library reaches a server.
func (v variant) through(address, url string) string {
	if v.proxy == nil {
		return url
	}
	v.proxy.SetTarget(address)
	return strings.Replace(url, address, v.proxy.Address(), 1)
}

func (v variant) retry() topology.RetryPolicy {
	return topology.RetryPolicy{Strategy: v.strategy, MaxRetries: 1, Delays: []time.Duration{delay}}
}

type broker struct {
	title string
	open  func(*testing.T, variant) *topic
	// variants are tested besides the zero variant, which takes the most paths.
	variants map[string]variant
}

var brokers = []broker{
	{"RabbitMQ", onRabbitMQ, map[string]variant{
		"broker_delayed": {strategy: topology.BrokerDelayed}, "republish": {strategy: topology.Republish},
		"hybrid": {strategy: topology.Hybrid}, "dead_letter_loop": {strategy: topology.DeadLetterLoop},
		"sequenced": {sequenced: true}, "migrated": {migrated: true},
	}},
	{"Amazon SQS", onSQS, map[string]variant{"fifo": {sequenced: true}, "send": {sends: true}}},
	{"NATS", onNATS, nil},
	{"Redis", onRedis, nil},
	{"Kafka", onKafka, map[string]variant{"republish": {strategy: topology.Republish}, "sequenced": {sequenced: true}}},
}

// topic is a provisioned topic.
type topic struct {
	manifest redeliver.Manifest
	// env connects the command.
	env []string
	// consumer configures a consumer.
	consumer redeliver.Config
	// base has the fields that every message needs.
	base      redeliver.Outgoing
	publisher redeliver.Publisher
	consume   func(redeliver.Handler) (redeliver.Runner, error)
	replay    func(redeliver.ReplayOptions) (redeliver.ReplayReport, error)
	// openPublisher opens another publisher.
	openPublisher func() (redeliver.Publisher, error)
	// sendForeign publishes with the broker's own client, and returns what a handler must get.
	sendForeign func() []redeliver.Message
	// sendBody publishes a body with the broker's own client. It is nil on Kafka.
	sendBody func(body string) error
	// stored describes a queue's message as the broker's own client reads it. It returns nil if the queue is empty.
	stored func(queue string) []string
	// renews, if set, reports whether a message cannot keep its timestamp.
	renews func(*redeliver.Message) bool
	// migrate recreates the work queue. checkStored compares what a Message does not show. Each may be nil.
	migrate, checkStored func()
}

// connect opens the library's clients. config returns the broker's configuration.
func connect[C any, R redeliver.Runner](
	t *testing.T, doc topology.Manifest, config func(redeliver.Manifest, redeliver.Handler) C,
	open func(context.Context, C) (R, error), openPublisher func(context.Context, C) (redeliver.Publisher, error),
	replay func(context.Context, C, redeliver.ReplayOptions) (redeliver.ReplayReport, error),
) *topic {
	t.Helper()
	m, err := redeliver.ParseManifest(doc.Encode())
	testkit.Must(t, err)
	publisher, err := openPublisher(t.Context(), config(m, nil))
	testkit.Must(t, err)
	t.Cleanup(func() { _ = publisher.Close() })
	return &topic{
		manifest: m, publisher: publisher, consumer: quiet,
		openPublisher: func() (redeliver.Publisher, error) { return openPublisher(t.Context(), config(m, nil)) },
		consume:       func(h redeliver.Handler) (redeliver.Runner, error) { return open(t.Context(), config(m, h)) },
		replay: func(o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
			return replay(t.Context(), config(m, nil), o)
		},
	}
}

func rabbitMQSpec(v variant, vhost string) rmqtopology.Spec {
	s := rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "orders", VHost: vhost}, Retry: v.retry(), Sequenced: v.sequenced,
		DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked", Park: topology.ParkPublish,
		Bindings: []rmqtopology.Binding{{Source: "amq.topic", RoutingKey: "order.*"}},
	}
	switch v.strategy {
	case topology.BrokerDelayed:
		s.QueueType, s.Retry.Delays, s.Retry.DelayMin, s.Retry.DelayMax = rmqtopology.Quorum, nil, delay, delay
	case topology.Hybrid:
		s = s.WithExampleHolds(s.Retry.Delays)
		s.Retry.HoldFrom = delay
	case topology.DeadLetterLoop:
		s.Convention = topology.Custom
		fallthrough
	case topology.Republish:
		s = s.WithExampleHolds(s.Retry.Delays)
		s.Retry.Delays = nil
	default:
	}
	return s
}

func onRabbitMQ(t *testing.T, v variant) *topic {
	t.Helper()
	b := rmqtest.Shared(t)
	if v.strategy == topology.BrokerDelayed && !rmqtest.HasVersion(b, "4.3") {
		v.strategy = topology.InPlace
	}
	vhost := rmqtest.VHost(t, b)
	s := rabbitMQSpec(v, vhost)
	doc, err := s.Manifest()
	testkit.Must(t, err)
	env := []string{"REDELIVER_RABBITMQ_ENDPOINTS=" + b.ManagementURL(), "AMQP_URL=" + b.AMQPURL(vhost)}
	shellOf(t, doc, env).Run("dev up topic.json", 0)
	consumer := v.consumer()
	if v.sequenced {
		consumer.Sequence = &redeliver.Sequence{Key: redeliver.KeyFromHeader(redeliver.OrderingKeyHeader)}
	}
	o := connect(t, doc, func(m redeliver.Manifest, h redeliver.Handler) rabbitmq.Config {
		url := v.through(b.Address(), b.AMQPURL(vhost))
		return rabbitmq.Config{URL: url, Manifest: m, Handler: h, Consumer: consumer}
	}, rabbitmq.Open, rabbitmq.OpenPublisher, rabbitmq.Replay)
	o.env, o.consumer, o.base.RoutingKey = env, consumer, "order.created"
	if replay := o.replay; v.strategy == topology.DeadLetterLoop {
		o.replay = func(options redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
			options.Exchange, options.RoutingKey = "amq.topic", "order.replayed" // a replay by the queue's name is refused
			return replay(options)
		}
	}
	o.stored = func(queue string) []string { return storedOnRabbitMQ(t, b, vhost, queue) }
	o.sendBody = func(body string) error {
		m := amqp091.Publishing{Body: []byte(body), Headers: amqp091.Table{"pad": strings.Repeat("x", v.padding)}}
		rmqtest.Publish(t, b, vhost, "amq.topic", o.base.RoutingKey, m)
		return nil
	}
	o.sendForeign = func() []redeliver.Message {
		want := redeliver.Message{
			Body: []byte("\xff\x00"), ID: "foreign", AppID: "shop", UserID: b.Username(), Expiration: "3600000",
			Timestamp: noon, Priority: 200, RoutingKey: "order.sent", Exchange: "amq.topic", Headers: map[string]any{
				"i8": int8(-1), "u8": byte(255), "i16": int16(-2), "i32": int32(-3), "f32": float32(0.1), "void": nil,
				"not-utf8": "\xff", "no-bytes": []byte{}, "one": []any{int32(1)},
			},
		}
		rmqtest.Publish(t, b, vhost, want.Exchange, want.RoutingKey, amqp091.Publishing{
			Body: want.Body, MessageId: want.ID, AppId: want.AppID, UserId: want.UserID, Expiration: want.Expiration,
			Timestamp: want.Timestamp, Priority: want.Priority, Headers: want.Headers,
		}, amqp091.Publishing{})
		return []redeliver.Message{want, {RoutingKey: want.RoutingKey}}
	}
	o.migrate = func() {
		client, err := rmqadmin.New(rmqadmin.Config{
			Endpoints: []string{b.ManagementURL()}, AMQPEndpoints: []string{"amqp://" + b.Address()},
			Username: b.Username(), Password: b.Password(),
		})
		testkit.Must(t, err)
		defer client.Close()
		objects, err := s.Build()
		testkit.Must(t, err)
		q := objects.Queues[slices.IndexFunc(objects.Queues, func(q rmqtopology.Queue) bool { return q.Name == s.Topic })]
		q.Arguments[rmqtopology.ArgMaxLength] = int64(1000)
		report, err := migration.Run(t.Context(), migration.Options{Client: client, VHost: vhost, Queue: q})
		if err != nil || report.MovedBack == 0 {
			t.Fatalf("migrating: %+v, %v", report, err)
		}
	}
	return o
}

func onSQS(t *testing.T, v variant) *topic {
	t.Helper()
	service := fake.New()
	server := httptest.NewServer(service)
	t.Cleanup(server.Close)
	s := sqstopology.Spec{
		Identity: sqstopology.Identity{Topic: "orders", Region: fake.Region, Account: fake.Account},
		Endpoint: server.URL, Park: topology.ParkPublish, Retry: v.retry(),
	}
	s.MaxMessageSize = v.maxSize
	var fifo map[string]string
	s.DeadLetterQueue, s.ParkedQueue = "orders-dlq", "orders-parked"
	if s.FIFO = v.sequenced; s.FIFO {
		s.DeadLetterQueue, s.ParkedQueue = "orders-dlq.fifo", "orders-parked.fifo"
		fifo = map[string]string{"FifoQueue": "true"}
	}
	if v.sends {
		s.DeadLetterVia = sqstopology.ViaSend
	}
	doc, err := s.Manifest()
	testkit.Must(t, err)
	attributes, err := s.Attributes()
	testkit.Must(t, err)
	service.CreateQueue(t, s.DeadLetterQueue, fifo)
	service.CreateQueue(t, s.ParkedQueue, fifo)
	service.CreateQueue(t, doc.WorkQueue.Name, attributes.NonEmpty())
	o := connect(t, doc, func(m redeliver.Manifest, h redeliver.Handler) sqs.Config {
		settings := aws.Config{Credentials: service.Config().Credentials}
		url := v.through(server.Listener.Addr().String(), server.URL)
		return sqs.Config{
			AWS: &settings, Region: fake.Region, Endpoint: url, Manifest: m, Handler: h, Consumer: v.consumer(),
		}
	}, sqs.Open, sqs.OpenPublisher, sqs.Replay)
	o.env = []string{
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ENDPOINT_URL=" + server.URL, "AWS_ENDPOINT_URL_SQS=" + server.URL, "AWS_ENDPOINT_URL_STS=" + server.URL,
	}
	// SQS renews the timestamp if it moves a message of a FIFO queue, and a copy needs an attribute to keep it.
	o.renews = func(m *redeliver.Message) bool { return s.FIFO || m.Headers["price"] != nil || m.Type == "full" }
	o.stored = func(queue string) []string { return storedOnSQS(service, queue) }
	o.sendBody = func(body string) error {
		in := &awssqs.SendMessageInput{QueueUrl: &doc.WorkQueue.URL, MessageBody: &body}
		_, err := service.Client().SendMessage(t.Context(), in)
		return err
	}
	o.sendForeign = func() []redeliver.Message {
		typed := func(kind, text string) types.MessageAttributeValue {
			return types.MessageAttributeValue{DataType: &kind, StringValue: &text}
		}
		want := redeliver.Message{Body: []byte("foreign"), MessageGroup: "group", Headers: map[string]any{
			"price": redeliver.Attribute{Type: "Number", Text: "1.50"}, "count": int64(-3), "blob": []byte{0},
			"int": redeliver.Attribute{Type: "Number.int", Text: "5"}, "AWSTraceHeader": "Root=1-5759e988-bd862e3f",
			"json": redeliver.Attribute{Type: "String.json", Text: "{}"},
			"gif":  redeliver.Attribute{Type: "Binary.gif", Text: "\xff"},
		}}
		in := &awssqs.SendMessageInput{
			QueueUrl: &doc.WorkQueue.URL, MessageBody: aws.String("foreign"), MessageGroupId: &want.MessageGroup,
			MessageAttributes: map[string]types.MessageAttributeValue{
				"price": typed("Number", "1.50"), "count": typed("Number", "-3"), "int": typed("Number.int", "5"),
				"json": typed("String.json", "{}"), "blob": {DataType: aws.String("Binary"), BinaryValue: []byte{0}},
				"gif": {DataType: aws.String("Binary.gif"), BinaryValue: []byte{0xff}},
			},
			MessageSystemAttributes: map[string]types.MessageSystemAttributeValue{
				"AWSTraceHeader": {DataType: aws.String("String"), StringValue: aws.String("Root=1-5759e988-bd862e3f")},
			},
		}
		if s.FIFO {
			in.MessageDeduplicationId = aws.String("foreign")
		}
		_, err := service.Client().SendMessage(t.Context(), in)
		testkit.Must(t, err)
		// With the fields' attribute, this message leaves no attribute for the dead letter's error and origin.
		full := redeliver.Outgoing{Body: []byte("full"), Type: "full", Headers: map[string]any{}}
		for _, name := range strings.Split("abcdefgh", "") {
			full.Headers[name] = name
		}
		if s.FIFO {
			full.OrderingKey = "full"
		}
		testkit.Must(t, o.publisher.Publish(t.Context(), full))
		return []redeliver.Message{want, {Body: full.Body, Type: full.Type, Headers: full.Headers}}
	}
	return o
}

func onNATS(t *testing.T, v variant) *topic {
	t.Helper()
	server := natstest.New(t, natstest.Options{})
	s := natstopology.Spec{
		Names: topology.Names{Topic: "orders"}, DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked",
		Retry: v.retry(), Subjects: []string{"order.*"},
	}
	s.MaxMessageSize = int64(v.maxSize)
	doc := server.Provision(t, s)
	o := connect(t, doc, func(m redeliver.Manifest, h redeliver.Handler) nats.Config {
		url := v.through(strings.TrimPrefix(server.Address(), "nats://"), server.URL())
		return nats.Config{URL: url, Manifest: m, Handler: h, Consumer: v.consumer()}
	}, nats.Open, nats.OpenPublisher, nats.Replay)
	o.env, o.base.RoutingKey = []string{"REDELIVER_NATS_URL=" + server.URL()}, "order.created"
	o.stored = func(queue string) []string { return storedOnNATS(t, server, queue) }
	o.sendBody = func(body string) error {
		_, js := server.Connect(t)
		m := &natsio.Msg{Subject: o.base.RoutingKey, Data: []byte(body)}
		if v.padding > 0 {
			m.Header = natsio.Header{"pad": {strings.Repeat("x", v.padding)}}
		}
		_, err := js.PublishMsg(t.Context(), m)
		return err
	}
	o.sendForeign = func() []redeliver.Message {
		_, js := server.Connect(t)
		for _, m := range []*natsio.Msg{{Subject: "order.empty"}, {
			Subject: "order.sent", Data: []byte("\xff\x00"),
			Header: natsio.Header{"twice": {"b", "a"}, "empty": {""}, "not-utf8": {"\xff"}, "Nats-Msg-Id": {"foreign"}},
		}} {
			_, err := js.PublishMsg(t.Context(), m)
			testkit.Must(t, err)
		}
		return []redeliver.Message{{RoutingKey: "order.empty"}, {
			Body: []byte("\xff\x00"), ID: "foreign", RoutingKey: "order.sent",
			Headers: map[string]any{"twice": []any{"b", "a"}, "empty": "", "not-utf8": "\xff"},
		}}
	}
	return o
}

// minRedisLimit is the lowest limit for a field that Redis accepts.
const minRedisLimit = 1 << 20

func onRedis(t *testing.T, v variant) *topic {
	t.Helper()
	var options redistest.Options
	if v.maxSize >= minRedisLimit {
		options.Args = []string{"--proto-max-bulk-len", strconv.Itoa(v.maxSize)}
	}
	server := redistest.New(t, options)
	doc := server.Provision(t, redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: "orders"}}, Retry: v.retry(),
		DeadLetterQueue: "{orders}-dlq", ParkedQueue: "{orders}-parked",
	})
	o := connect(t, doc, func(m redeliver.Manifest, h redeliver.Handler) redis.Config {
		return redis.Config{
			URL: v.through(server.Address(), "redis://"+server.Address()), Manifest: m, Handler: h, Consumer: v.consumer(),
			Credentials: redis.Credentials{Username: "default", Password: server.Password()},
		}
	}, redis.Open, redis.OpenPublisher, redis.Replay)
	o.env = []string{"REDELIVER_REDIS_URL=" + server.URL()}
	o.stored = func(queue string) []string { return storedOnRedis(t, server, queue) }
	o.sendBody = func(body string) error {
		return server.Connect(t).Do(t.Context(), "xadd", "orders", "*", "payload", body).Err()
	}
	o.sendForeign = func() []redeliver.Message {
		add := func(fields ...any) string {
			id, err := server.Connect(t).Do(t.Context(), append([]any{"xadd", "orders", "*"}, fields...)...).Text()
			testkit.Must(t, err)
			return id
		}
		return []redeliver.Message{{ID: add("only", "fields"), Headers: map[string]any{"only": "fields"}}, {
			ID:   add("twice", "b", "payload", "\xff\x00", "twice", "a", "empty", "", "\xfe", "\xff", "payload", "second"),
			Body: []byte("\xff\x00"), Headers: map[string]any{
				"twice": []any{"b", "a"}, "empty": "", "\xfe": "\xff", "payload": "second",
			},
		}}
	}
	return o
}

func onKafka(t *testing.T, v variant) *topic {
	t.Helper()
	cluster := kafkatest.Shared(t)
	s := kafkatopology.Spec{Retry: v.retry(), Sequenced: v.sequenced}
	s.Topic, s.Partitions, s.MaxMessageBytes = kafkatest.Name(t), 1, v.maxSize
	s.DeadLetterQueue, s.ParkedQueue = s.FailureTopic(topology.RoleDeadLetter), s.FailureTopic(topology.RoleParked)
	if v.strategy == topology.Republish {
		s.Ladder = s.Retry.Delays
	}
	doc, addresses := cluster.Provision(t, s), strings.Split(cluster.Address(), ",")
	o := connect(t, doc, func(m redeliver.Manifest, h redeliver.Handler) kafka.Config {
		cfg := kafka.Config{Brokers: addresses, Manifest: m, Handler: h, Consumer: v.consumer()}
		if v.proxy != nil {
			cfg.Options = []kgo.Opt{kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, v.through(address, address))
			})}
		}
		return cfg
	}, kafka.Open, kafka.OpenPublisher, kafka.Replay)
	o.env = []string{"REDELIVER_KAFKA_BROKERS=" + cluster.Address()}
	old := time.Now().Add(-72 * time.Hour).Truncate(time.Millisecond)
	records := map[string]*kgo.Record{
		"":          {Key: []byte("deleted")},
		"empty key": {Key: []byte{}, Value: []byte("empty key")},
		"\xff\x00": {Value: []byte("\xff\x00"), Timestamp: old, Headers: []kgo.RecordHeader{
			{Key: "twice", Value: []byte("b")},
			{Key: "null"},
			{Key: "empty", Value: []byte{}},
			{Key: "twice", Value: []byte{0xff}},
		}},
	}
	client, admin := cluster.Admin(t, kgo.ConsumeTopics(s.DeadLetterQueue), kgo.FetchMaxWait(delay/10))
	o.stored = func(queue string) []string { return storedOnKafka(t, cluster, queue) }
	o.sendForeign = func() []redeliver.Message {
		for _, r := range records {
			r.Topic = s.Topic
			testkit.Must(t, client.ProduceSync(t.Context(), r).FirstErr())
		}
		return []redeliver.Message{{RoutingKey: "deleted", Tombstone: true}, {Body: []byte("empty key")}, {
			Body: []byte("\xff\x00"), Timestamp: old,
			Headers: map[string]any{"twice": []any{"b", []byte{0xff}}, "null": "", "empty": ""},
		}}
	}
	// The dead-letter topic has a copy from the end of every path.
	o.checkStored = func() {
		ends, err := admin.ListEndOffsets(t.Context(), s.DeadLetterQueue)
		testkit.Must(t, err)
		for next := int64(0); next < ends[s.DeadLetterQueue][0].Offset; {
			fetches := client.PollFetches(t.Context())
			testkit.Must(t, fetches.Err())
			for r := range fetches.RecordsAll() {
				next = r.Offset + 1
				own := slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return isOurs(h.Key) })
				if want := records[string(r.Value)]; want != nil && !reflect.DeepEqual(
					[]any{r.Key, r.Value, append([]kgo.RecordHeader(nil), own...)}, []any{want.Key, want.Value, want.Headers}) {
					t.Errorf("the record %+v became %+v", want, r)
				}
			}
		}
	}
	return o
}
