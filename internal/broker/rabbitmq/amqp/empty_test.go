package amqp

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

func TestFrameEditorTakesWritesOfAnySize(t *testing.T) {
	t.Parallel()
	// Its body looks like a header frame with a mark.
	marked := headerFrame(1, 4, "\x10\x18\x02\x03\x00\xa8\x00\x01a")
	stream := func(header []byte) []byte {
		return slices.Concat([]byte("AMQP\x00\x00\x09\x01"), deliverFrame(1, "c"), header,
			encodeFrame(frameBody, 1, marked), encodeFrame(frameHeartbeat, 0, nil), headerFrame(2, 0, everyProperty()),
			headerFrame(2, 0, "\x00\x00"), header)
	}
	in, want := stream(marked), stream(headerFrame(1, 4, "\xb8\x08\x00\x00\x00\x00\x00\x02\x00\x01a"))
	for size := 1; size <= len(in); size++ {
		var out bytes.Buffer
		w := newFrameEditor(&out)
		for chunk := range slices.Chunk(in, size) {
			if n, err := w.Write(chunk); n != len(chunk) || err != nil {
				t.Fatalf("wrote %d of %d bytes: %v", n, len(chunk), err)
			}
		}
		if !bytes.Equal(out.Bytes(), want) {
			t.Fatalf("writes of %d bytes give\n%q, want\n%q", size, out.Bytes(), want)
		}
	}
}

func TestCopyHasTheSameProperties(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	declare(t, b, vhost, "from", nil)
	declare(t, b, vhost, "to", nil)
	want := map[string]map[string]any{
		"none":    {"message_id": "none"},
		"spring":  {"message_id": "spring", "priority": 0.0, "headers": map[string]any{}, "content_type": "text/plain"},
		"epoch":   {"message_id": "epoch", "priority": 3.0, "timestamp": 0.0, "type": "", "app_id": "shop"},
		"amqplib": {"message_id": "amqplib", "headers": map[string]any{"a": ""}, "reply_to": ""},
		"": {
			"message_id": "", "content_type": "", "content_encoding": "", "correlation_id": "", "reply_to": "", "type": "",
			"app_id": "", "priority": 0.0,
		},
	}
	for _, properties := range want {
		properties["delivery_mode"] = 2.0
		rmqtest.Request(t, b, "POST", "/api/exchanges/"+vhost+"/amq.default/publish",
			map[string]any{"routing_key": "from", "payload": "", "payload_encoding": "string", "properties": properties})
	}
	rmqtest.WaitDepth(t, b, vhost, "from", len(want))
	conn, err := dialer(t, b, vhost)(t.Context())
	testkit.Must(t, err)
	defer conn.Abandon()
	ch, err := conn.Channel()
	testkit.Must(t, err)
	f := publish(t, Options{Dial: dialer(t, b, vhost)})
	const gets = 2
	for range gets {
		d, err := conn.Get(ch, "from")
		testkit.Must(t, err)
		f.sendMessage("", "to", d.MessageId, Copy(d, nil, nil))
	}
	from, err := conn.Consume(ch, "from", "c")
	testkit.Must(t, err)
	for range len(want) - gets {
		d := from.Next()
		f.sendMessage("", "to", d.MessageId, Copy(d, nil, nil))
	}
	f.await(len(want))
	if got := rmqtest.Properties(t, b, vhost, "to"); !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%v, want\n%v", got, want)
	}
}

func TestEmptyPropertiesCountTowardTheFrame(t *testing.T) {
	t.Parallel()
	msg := amqp091.Publishing{}
	plain := Size(msg)
	(EmptyPriority | EmptyHeaders | EmptyType | EmptyAppID).Send(&msg)
	if got := Size(msg) - plain; got != 4+1+1 {
		t.Errorf("they add %d bytes", got)
	}
}

func TestMarkHasItsSet(t *testing.T) {
	t.Parallel()
	for _, want := range []Empty{0, EmptyPriority, EmptyAppID, EmptyPriority | EmptyType} {
		var msg amqp091.Publishing
		want.Send(&msg)
		if got := emptyOfMark(msg.UserId); got != want {
			t.Errorf("got %#x, want %#x", got, want)
		}
	}
}
