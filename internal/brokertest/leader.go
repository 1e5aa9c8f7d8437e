package brokertest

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

// HalfDeclare leaves a quorum queue without a leader, as a client does that is killed while it declares one. It cuts
// requests off until that happens. arguments is a JSON object.
func HalfDeclare(t testing.TB, b *Broker, vhost, queue, arguments string) {
	t.Helper()
	path := "/api/queues/" + url.PathEscape(vhost) + "/" + url.PathEscape(queue)
	get := json.RawMessage(`{"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}`)
	for try := range 400 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(2+try%40)*200*time.Microsecond)
		_, _, _ = b.request(ctx, http.MethodPut, path, json.RawMessage(`{"durable": true, "arguments": `+arguments+`}`))
		cancel()
		if leaderless(t.Context(), b, path, get) {
			return
		}
		Request(t, b, http.MethodDelete, path, nil)
	}
	t.Skip("no declaration was cut off at the right moment")
}

// leaderless reports whether a basic.get fails after the broker has had time to finish a declaration.
func leaderless(ctx context.Context, b *Broker, path string, get json.RawMessage) bool {
	time.Sleep(200 * time.Millisecond)
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, answer, err := b.request(ctx, http.MethodPost, path+"/get", get)
	return err != nil || strings.Contains(string(answer), "noproc")
}

// StopQueue stops the only member of a quorum queue on a dedicated broker. The queue keeps its messages.
func StopQueue(t testing.TB, b *Broker, vhost, queue string) (restart func()) {
	t.Helper()
	call := func(format string) {
		t.Helper()
		find := fmt.Sprintf(`{ok, Q} = rabbit_amqqueue:lookup(rabbit_misc:r(<<%q>>, queue, <<%q>>)), `+
			`Id = amqqueue:get_pid(Q), `, vhost, queue)
		if _, err := b.Control(t.Context(), "eval", find+format); err != nil {
			t.Fatal(err)
		}
	}
	call(`ok = ra:stop_server(quorum_queues, Id).`)
	return func() { call(`ok = ra:restart_server(quorum_queues, Id), {ok, _, _} = ra:members(Id, 30000).`) }
}
