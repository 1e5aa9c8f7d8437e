package rmqtest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
)

// HalfDeclare leaves a quorum queue without a leader, as if a client were killed while declaring it. It cancels declare
// requests midway until that happens. arguments is a JSON object.
func HalfDeclare(t testing.TB, b *Broker, vhost, queue, arguments string) {
	t.Helper()
	for attempt := range 2000 {
		// Cancel the request after 2 to 41 steps. The step cycles from 0.2 ms to 1.6 ms, because a busy machine needs
		// longer.
		step := 200 * time.Microsecond << (attempt / 40 % 4)
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(2+attempt%40)*step)
		_, _, _ = b.request(ctx, http.MethodPut, queuePath(vhost, queue), durableQueueBody(arguments))
		cancel()
		awaitQuorumWork(t, b, vhost) // the broker may still be starting the queue's member
		if isLeaderless(t, b, vhost, queue) {
			return
		}
		Request(t, b, http.MethodDelete, queuePath(vhost, queue), nil)
	}
	t.Fatal("no declaration was cut off at the right moment")
}

func queuePath(vhost, queue string) string {
	return "/api/queues/" + url.PathEscape(vhost) + "/" + url.PathEscape(queue)
}

func durableQueueBody(arguments string) json.RawMessage {
	return json.RawMessage(`{"durable": true, "arguments": ` + arguments + `}`)
}

// awaitQuorumWork waits until the node has finished its pending work on quorum queues, however slow it is. It declares
// and deletes another quorum queue as a barrier. That works because a node's quorum queues share one supervisor and one
// write-ahead log.
func awaitQuorumWork(t testing.TB, b *Broker, vhost string) {
	t.Helper()
	path := queuePath(vhost, uniqueName("barrier"))
	mustRequest(t, b, http.MethodPut, path, durableQueueBody(`{"x-queue-type": "quorum"}`))
	mustRequest(t, b, http.MethodDelete, path, nil)
}

// isLeaderless probes a quorum queue with a basic.get. The queue has no leader if the get fails with noproc, or is
// still unanswered after the node has declared and deleted four other queues.
func isLeaderless(t testing.TB, b *Broker, vhost, queue string) bool {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	responses := make(chan string, 1)
	go func() {
		get := json.RawMessage(`{"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}`)
		_, response, _ := b.request(ctx, http.MethodPost, queuePath(vhost, queue)+"/get", get)
		responses <- string(response)
	}()
	for range 4 {
		select {
		case response := <-responses:
			return strings.Contains(response, "noproc")
		case <-time.After(500 * time.Millisecond):
			awaitQuorumWork(t, b, vhost)
		}
	}
	return len(responses) == 0
}

// StopQueue stops the only member of a quorum queue on a dedicated broker. The queue keeps its messages.
func StopQueue(t testing.TB, b *Broker, vhost, queue string) (restart func()) {
	t.Helper()
	eval := func(expression string) {
		t.Helper()
		lookup := fmt.Sprintf(`{ok, Q} = rabbit_amqqueue:lookup(rabbit_misc:r(<<%q>>, queue, <<%q>>)), `+
			`Id = amqqueue:get_pid(Q), `, vhost, queue)
		if _, err := b.Control(t.Context(), "eval", lookup+expression); err != nil {
			t.Fatal(err)
		}
	}
	eval(`ok = ra:stop_server(quorum_queues, Id).`)
	return func() { eval(`ok = ra:restart_server(quorum_queues, Id), {ok, _, _} = ra:members(Id, 30000).`) }
}
