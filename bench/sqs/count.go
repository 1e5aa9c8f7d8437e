package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// The kinds of requests.
const (
	kindReceive    = "receive"
	kindDelete     = "delete"
	kindVisibility = "visibility" // releases a message, at once or after a delay
	kindHeartbeat  = "heartbeat"  // extends the visibility timeout of a message that is in progress
)

// counter is the HTTP client of a consumer: it counts requests by kind.
type counter struct {
	client http.Client
	// lease is the queue's visibility timeout, in seconds. A request that sets this timeout is a heartbeat.
	lease int

	mu     sync.Mutex
	counts map[string]int
}

func newCounter(lease time.Duration) *counter {
	return &counter{
		client: http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}, lease: int(lease.Seconds()), counts: make(map[string]int),
	}
}

// Do implements the AWS SDK's HTTPClient.
func (c *counter) Do(r *http.Request) (*http.Response, error) {
	_, action, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
	kind := map[string]string{
		"ReceiveMessage": kindReceive, "DeleteMessageBatch": kindDelete, "ChangeMessageVisibilityBatch": kindVisibility,
	}[action]
	if kind == kindVisibility {
		text, err := io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
		r.Body = io.NopCloser(bytes.NewReader(text))
		var in struct {
			Entries []struct{ VisibilityTimeout int }
		}
		if err := json.Unmarshal(text, &in); err != nil {
			return nil, err
		}
		if len(in.Entries) > 0 && in.Entries[0].VisibilityTimeout == c.lease {
			kind = kindHeartbeat
		}
	}
	c.mu.Lock()
	c.counts[kind]++
	c.mu.Unlock()
	return c.client.Do(r)
}

// take returns the counts since it was called last.
func (c *counter) take() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := c.counts
	c.counts = map[string]int{}
	return counts
}
