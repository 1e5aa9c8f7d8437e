package rmqtest

import (
	"encoding/json"
	"net/http"
	"net/url"
	"testing"
)

// Properties takes all messages of a queue, and returns their properties by message id. Unlike amqp091-go, it tells a
// property that is empty or 0 from an absent property.
func Properties(t testing.TB, b *Broker, vhost, queue string) map[string]map[string]any {
	t.Helper()
	path := "/api/queues/" + url.PathEscape(vhost) + "/" + url.PathEscape(queue) + "/get"
	status, body, err := b.request(t.Context(), http.MethodPost, path,
		map[string]any{"count": 1000, "ackmode": "ack_requeue_false", "encoding": "auto"})
	var messages []struct {
		Properties map[string]any `json:"properties"`
	}
	if err != nil || json.Unmarshal(body, &messages) != nil {
		t.Fatalf("getting the messages of queue %q: status %d, %s, %v", queue, status, body, err)
	}
	byID := map[string]map[string]any{}
	for _, m := range messages {
		id, _ := m.Properties["message_id"].(string)
		byID[id] = m.Properties
	}
	return byID
}
