package compat_test

import (
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// sharedStream is a stream that the topics billing and audit read. A message has failed in billing.
type sharedStream struct {
	release
	dir  string
	env  []string
	open opener
}

func (s sharedStream) publish(t *testing.T, body string) {
	t.Helper()
	publisher, err := s.open.publisher(t.Context(), load(t, s.manifest(s.dir, "billing")))
	testkit.Must(t, err)
	defer publisher.Close()

	testkit.Must(t, publisher.Publish(t.Context(), redeliver.Outgoing{ID: body, Body: []byte(body)}))
}

// fail leaves a dead letter of billing, which audit has handled.
func (s sharedStream) fail(t *testing.T) {
	t.Helper()
	s.publish(t, "failed")
	consume(t, s.open, s.manifest(s.dir, "billing"), 1, redeliver.Reject(errors.New("boom")))
	consume(t, s.open, s.manifest(s.dir, "audit"), 1, redeliver.Ack())
}

func (s sharedStream) replay(t *testing.T) {
	t.Helper()
	mustRun(t, s.env, "dlq", "replay", s.manifest(s.dir, "billing"))
}

// expectReplays checks that billing handles the stream's replayed messages, and that audit skips them.
func (s sharedStream) expectReplays(t *testing.T, count int) {
	t.Helper()
	for _, msg := range consume(t, s.open, s.manifest(s.dir, "billing"), count, redeliver.Ack()) {
		if string(msg.Body) != "failed" {
			s.broken(t, "the service that failed gets %q instead of their replay", msg.Body)
		}
	}

	s.publish(t, "later")
	if msg := consume(t, s.open, s.manifest(s.dir, "audit"), 1, redeliver.Ack())[0]; string(msg.Body) != "later" {
		s.broken(t, "another service handles their replay")
	}
}

// keepJSON writes a file of the release.
func keepJSON[T redisReplay | natsReplay](t *testing.T, s sharedStream, value T) {
	t.Helper()
	text, err := json.MarshalIndent(value, "", "  ")
	testkit.Must(t, err)
	s.keep(t, append(text, '\n'), s.dir, "replay.json")
}

// redisReplay is what Redis has of a replay.
type redisReplay struct {
	// Ages has the name of the consumer that records each group's age.
	Ages       map[string]string `json:"ages"`
	DeadLetter redisEntry        `json:"dead_letter"`
	Replayed   redisEntry        `json:"replayed"`
}

type redisEntry struct {
	Stream string   `json:"stream"`
	ID     string   `json:"id"`
	Fields []string `json:"fields"`
}

// TestStateOfARedisReplay restores the groups' ages, a replayed message and a dead letter, which it replays too.
func TestStateOfARedisReplay(t *testing.T) {
	t.Parallel()
	eachSince(t, b9bbb50f, func(t *testing.T, r release) {
		server := redistest.New(t, redistest.Options{})
		client := server.Client()
		defer client.Close()
		testkit.Must(t, client.Do(t.Context(), "XADD", "events", "1-1", "data", "event").Err())

		s := sharedStream{r, "redis-shared", []string{"REDELIVER_REDIS_URL=" + server.URL()}, openRedis(server.URL())}
		r.checkState(t, s.dir, s.env)
		if r.updating() {
			keepJSON(t, s, takeRedisReplay(t, s, client))
		}

		var old redisReplay
		testkit.Must(t, json.Unmarshal(read(t, r.fixture(s.dir, "replay.json")), &old))
		testkit.Must(t, client.Del(t.Context(), "events", old.DeadLetter.Stream).Err())
		for group, age := range old.Ages {
			testkit.Must(t, client.XGroupCreateMkStream(t.Context(), "events", group, "$").Err())
			testkit.Must(t, client.XGroupCreateConsumer(t.Context(), "events", group, age).Err())
		}
		for _, e := range []redisEntry{old.DeadLetter, old.Replayed} {
			testkit.Must(t, client.XAdd(t.Context(), &goredis.XAddArgs{Stream: e.Stream, ID: e.ID, Values: e.Fields}).Err())
		}

		s.replay(t)
		s.expectReplays(t, 2)
	})
}

func takeRedisReplay(t *testing.T, s sharedStream, client goredis.UniversalClient) redisReplay {
	t.Helper()
	// The client's own types lose the order of the fields, which a mark's seal covers.
	last := func(stream string) redisEntry {
		const script = `local e = redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)[1] return {e[1], unpack(e[2])}`
		reply, err := client.Eval(t.Context(), script, []string{stream}).StringSlice()
		testkit.Must(t, err)
		return redisEntry{stream, reply[0], reply[1:]}
	}

	var billing struct {
		DeadLetter struct {
			Name string `json:"name"`
		} `json:"dead_letter"`
	}
	testkit.Must(t, json.Unmarshal(read(t, s.manifest(s.dir, "billing")), &billing))

	taken := redisReplay{Ages: map[string]string{}}
	s.fail(t)
	taken.DeadLetter = last(billing.DeadLetter.Name)
	s.replay(t)
	taken.Replayed = last("events")

	for _, group := range client.XInfoGroups(t.Context(), "events").Val() {
		for _, consumer := range client.XInfoConsumers(t.Context(), "events", group.Name).Val() {
			if strings.HasPrefix(consumer.Name, "redeliver-waiting-") {
				taken.Ages[group.Name] = consumer.Name
			}
		}
	}
	return taken
}

// natsReplay is a replayed message on NATS.
type natsReplay struct {
	Subject string        `json:"subject"`
	Header  natsgo.Header `json:"header"`
	Data    string        `json:"data"`
}

var listedAt = regexp.MustCompile(`"listed_at":"[^"]*"`)

// TestStateOfANATSReplay restores a replayed message. Its mark gets the present time, because NATS cannot backdate the
// consumers, and a consumer that is younger than a mark handles the message.
func TestStateOfANATSReplay(t *testing.T) {
	t.Parallel()
	eachSince(t, b9bbb50f, func(t *testing.T, r release) {
		server := natstest.New(t, natstest.Options{})
		_, js := server.Connect(t)
		stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "EVENTS", Subjects: []string{"events.>"}})
		testkit.Must(t, err)

		s := sharedStream{r, "nats-shared", []string{"REDELIVER_NATS_URL=" + server.URL()}, openNATS(server.URL())}
		r.checkState(t, s.dir, s.env)
		if r.updating() {
			s.fail(t)
			s.replay(t)
			msg, err := stream.GetLastMsgForSubject(t.Context(), "events.paid")
			testkit.Must(t, err)
			keepJSON(t, s, natsReplay{msg.Subject, msg.Header, string(msg.Data)})
			s.expectReplays(t, 1)
			return
		}

		var old natsReplay
		testkit.Must(t, json.Unmarshal(read(t, r.fixture(s.dir, "replay.json")), &old))
		const mark = "x-redeliver-replay-for"
		now := `"listed_at":"` + time.Now().Format(time.RFC3339Nano) + `"`
		old.Header.Set(mark, listedAt.ReplaceAllString(old.Header.Get(mark), now))

		_, err = js.PublishMsg(t.Context(), &natsgo.Msg{Subject: old.Subject, Header: old.Header, Data: []byte(old.Data)})
		testkit.Must(t, err)
		s.expectReplays(t, 1)
	})
}
