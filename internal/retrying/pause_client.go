package retrying

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
)

var (
	errNoPause = errors.New("it does not serve /" + PausePath + "; upgrade it, and use the address of the consumer's " +
		"probes or of the sidecar's --listen")
	errConsumerGone = errors.New("the consumer no longer answers at this address; try again")
)

// Clone returns a client for the same address, with a connection of its own.
func (c *Client) Clone() *Client { return newClient(c.url, c.address, c.wantsToken) }

// PauseStates returns the replica's work queues. It changes nothing, and needs no token.
func (c *Client) PauseStates(ctx context.Context) ([]PauseState, error) {
	return c.sendPause(ctx, http.MethodGet, "", nil)
}

// TakePauseStep begins a step on consumers that the same replica has listed. It returns their states.
func (c *Client) TakePauseStep(ctx context.Context, token string, request PauseRequest) ([]PauseState, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}

	isOther := func(state PauseState) bool { return !slices.Contains(request.Consumers, state.Consumer) }
	for range maxTries {
		states, err := c.sendPause(ctx, http.MethodPost, token, body)
		if err != nil && !errors.Is(err, errNoPause) {
			return nil, err
		}
		if states = slices.DeleteFunc(states, isOther); len(states) > 0 {
			return states, nil
		}

		// A load balancer has chosen another replica, which has changed nothing.
		c.Close()
	}
	return nil, errConsumerGone
}

func (c *Client) sendPause(ctx context.Context, method, token string, body []byte) ([]PauseState, error) {
	answer, err := c.send(ctx, method, c.url.JoinPath("..", PausePath), token, body)
	if errors.Is(err, errNoConsumer) {
		return nil, errNoPause
	}
	if err != nil {
		return nil, err
	}

	var report PauseReport
	if json.Unmarshal(answer, &report) != nil || report.Time.IsZero() {
		return nil, errNoPause
	}
	return report.Queues, nil
}
