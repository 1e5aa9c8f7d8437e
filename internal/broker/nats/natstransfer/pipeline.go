package natstransfer

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
)

// Window is the most requests that are in flight, and so the most messages in memory.
const Window = 64

// ErrUnconfirmed says that a request got no answer, so the server may have carried it out.
var ErrUnconfirmed = fmt.Errorf("NATS did not answer within %s", natsapi.RequestTimeout)

// response is JetStream's reply to a read, a publish or a delete.
type response struct {
	Error     *jetstream.APIError `json:"error"`
	Stream    string              `json:"stream"`
	Sequence  uint64              `json:"seq"`
	Duplicate bool                `json:"duplicate"`
	Success   bool                `json:"success"`
	Message   *struct {
		Subject  string    `json:"subject"`
		Sequence uint64    `json:"seq"`
		Header   []byte    `json:"hdrs"`
		Data     []byte    `json:"data"`
		Time     time.Time `json:"time"`
	} `json:"message"`
	// err is Error, or why there is no reply.
	err error
}

// parseReply reports false for a reply that is not JetStream's: any subscriber of a subject can reply to a publish.
func parseReply(reply *nats.Msg) (a response, ok bool) {
	switch {
	case len(reply.Data) == 0 && reply.Header.Get("Status") == "503":
		return response{err: jetstream.ErrNoStreamResponse}, true
	case json.Unmarshal(reply.Data, &a) != nil:
		return a, false
	case a.Error != nil:
		a.err = a.Error
		return a, a.Error.ErrorCode != 0
	}
	return a, a.Stream != "" || a.Success || a.Message != nil
}

// pipeline sends up to [Window] requests in order, and waits for all answers. It takes no context, because a caller must
// know the result of each request.
func pipeline(conn *natsapi.Conn, requests []*nats.Msg) []response {
	responses, isPending := make([]response, len(requests)), map[int]bool{}
	inbox, replies, denials := conn.NewInbox()+".", make(chan *nats.Msg, 16*Window), make(chan error, 2*Window)
	defer conn.OnDenied(">", func(err error) {
		select {
		case denials <- err:
		default:
		}
	})()
	sub, subErr := conn.ChanSubscribe(inbox+"*", replies)
	defer sub.Unsubscribe() //nolint:errcheck // it fails only without a subscription or connection
	for i, request := range requests {
		request.Reply = inbox + strconv.Itoa(i)
		responses[i].err = subErr
		if subErr == nil {
			responses[i].err = conn.PublishMsg(request)
		}
		if responses[i].err == nil {
			responses[i].err, isPending[i] = ErrUnconfirmed, true
		}
	}
	idleTimer := time.NewTimer(natsapi.RequestTimeout)
	defer idleTimer.Stop()
	for len(isPending) > 0 {
		select {
		case reply := <-replies:
			i, err := strconv.Atoi(strings.TrimPrefix(reply.Subject, inbox))
			if a, ok := parseReply(reply); ok && err == nil && isPending[i] {
				responses[i] = a
				delete(isPending, i)
				idleTimer.Reset(natsapi.RequestTimeout)
			}
		case err := <-denials:
			permissionErr, _ := errors.AsType[*natsapi.PermissionError](err)
			for i := range isPending {
				if permissionErr.Subscribe || permissionErr.Subject == requests[i].Subject {
					responses[i].err = err
					delete(isPending, i)
				}
			}
		case <-idleTimer.C:
			return responses
		}
	}
	return responses
}
