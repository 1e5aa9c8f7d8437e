package natsapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Stream is a live stream. Its configuration stays raw, so that an update keeps the fields that the client does not know.
type Stream struct {
	Config  natstopology.Config    `json:"config"`
	Created time.Time              `json:"created"`
	State   jetstream.StreamState  `json:"state"`
	Cluster *jetstream.ClusterInfo `json:"cluster"`
	// ReadAt is the server's time when it described the stream.
	ReadAt time.Time `json:"ts"`
}

// Name is the stream's name.
func (s Stream) Name() (name string) {
	_ = json.Unmarshal(s.Config["name"], &name)
	return name
}

// Settings are the stream's settings in canonical form.
func (s Stream) Settings() topology.JetStreamSettings { return natstopology.Stream.Read(s.Config) }

// CheckLeader fails if a replica without a leader has described the stream. Its counts and settings may be stale.
func (s Stream) CheckLeader() error {
	if s.Cluster != nil && s.Cluster.Name != "" && s.Cluster.Leader == "" {
		return leaderlessError(fmt.Sprintf("stream %q has no leader, so its messages cannot be counted: "+
			"try again when the cluster has recovered", s.Name()))
	}
	return nil
}

// IsInCluster reports whether the stream's server is one of a cluster. A single leaf node has its own name as that of
// its cluster.
func (s Stream) IsInCluster() bool {
	return s.Cluster != nil && s.Cluster.Name != "" && s.Cluster.Name != s.Cluster.Leader
}

type leaderlessError string

func (e leaderlessError) Error() string { return string(e) }

// Consumer is a live consumer.
type Consumer struct {
	jetstream.ConsumerInfo
	Config natstopology.Config `json:"config"`
}

// Settings are the consumer's settings in canonical form.
func (c Consumer) Settings() topology.JetStreamSettings { return natstopology.Consumer.Read(c.Config) }

// OwnSettings returns the consumer's settings without an inactive_threshold that its stream imposes.
func (c Consumer) OwnSettings(stream Stream) topology.JetStreamSettings {
	settings := c.Settings()
	streamThreshold := time.Duration(stream.Config.ConsumerLimits().Number(natstopology.InactiveTimeout))
	if time.Duration(c.Config.Number(natstopology.InactiveTimeout)) == streamThreshold {
		delete(settings, natstopology.InactiveTimeout)
	}
	return settings
}

// Backlog is the number of messages that the consumer has not acked.
func (c Consumer) Backlog() uint64 { return c.NumPending + uint64(max(0, c.NumAckPending)) }

// Position is the sequence before which the consumer has finished all messages.
func (c Consumer) Position() uint64 {
	if c.NumAckPending == 0 {
		return c.Delivered.Stream + 1
	}
	return c.AckFloor.Stream + 1
}

// Filter is the subjects that the consumer receives.
func (c Consumer) Filter() []string { return natstopology.FilterOf(c.Settings()) }

// DescribePause describes the pause of a consumer; "" if it delivers.
func (c Consumer) DescribePause() string {
	if !c.Paused {
		return ""
	}
	return fmt.Sprintf("consumer %q of stream %q is paused for another %s, so NATS delivers nothing; resume it with `nats consumer resume`",
		c.Name, c.Stream, topology.FormatDuration(topology.RoundUp(c.PauseRemaining, time.Second)))
}

// Call sends a request to the JetStream API, such as "STREAM.INFO.orders". body is JSON or empty. The server's errors
// are [*jetstream.APIError], and match that package's variables.
func Call[T any](ctx context.Context, c *Conn, operation string, body []byte) (T, error) {
	var (
		result     T
		errorReply struct {
			Error *jetstream.APIError `json:"error"`
		}
	)
	reply, err := c.Send(ctx, &nats.Msg{Subject: c.API(operation), Data: body})
	switch {
	case errors.Is(err, nats.ErrNoResponders) && c.Domain != "":
		return result, fmt.Errorf("JetStream does not answer in domain %q: check its name and its leaf node: %w",
			c.Domain, err)
	case errors.Is(err, nats.ErrNoResponders):
		return result, fmt.Errorf("JetStream does not answer: enable it on the server and for the account, "+
			"or set its domain: %w", err)
	case err != nil:
		return result, err
	case json.Unmarshal(reply.Data, &errorReply) == nil && errorReply.Error != nil:
		return result, errorReply.Error
	}
	if err := json.Unmarshal(reply.Data, &result); err != nil {
		return result, fmt.Errorf("reading the answer to %s: %w", operation, err)
	}
	return result, nil
}

// errNoLeader is the answer of a cluster that has not elected a leader.
var errNoLeader = &jetstream.APIError{ErrorCode: 10008}

// IsStarting reports whether NATS or its client says that JetStream is not ready. A server without JetStream has the
// same status, 503, but another error code.
func IsStarting(err error) bool {
	return errors.Is(err, errNoLeader) || errors.Is(err, nats.ErrNoServers) || errors.Is(err, nats.ErrTimeout) ||
		errors.Is(err, nats.ErrConnectionClosed)
}

// IsUnavailable reports whether a cluster's request may succeed on another server, or after an election.
func IsUnavailable(err error) bool {
	_, isLeaderless := errors.AsType[leaderlessError](err)
	return isLeaderless || IsStarting(err)
}

// Stream reads a stream. If it is missing, the error matches [jetstream.ErrStreamNotFound].
func (c *Conn) Stream(ctx context.Context, name string) (Stream, error) {
	s, err := Read[Stream](ctx, c, "STREAM.INFO."+name, nil)
	if err != nil {
		err = fmt.Errorf("stream %q: %w", name, err)
	}
	return s, err
}

// Consumer reads a consumer. If it is missing, the error matches [jetstream.ErrConsumerNotFound] or
// [jetstream.ErrStreamNotFound].
func (c *Conn) Consumer(ctx context.Context, stream, name string) (Consumer, error) {
	consumer, err := Read[Consumer](ctx, c, "CONSUMER.INFO."+stream+"."+name, nil)
	if err != nil {
		err = fmt.Errorf("consumer %q of stream %q: %w", name, stream, err)
	}
	return consumer, err
}

// IsMissing reports whether an error says that a stream or consumer does not exist.
func IsMissing(err error) bool {
	return errors.Is(err, jetstream.ErrStreamNotFound) || errors.Is(err, jetstream.ErrConsumerNotFound)
}

// Streams lists the account's streams.
func (c *Conn) Streams(ctx context.Context) ([]Stream, error) {
	return list(ctx, c, "STREAM.LIST", func(p page) []Stream { return p.Streams })
}

// HasAckingStream reports whether one of the account's streams stores a subject and confirms its messages. A stream
// that does not answer counts.
func (c *Conn) HasAckingStream(ctx context.Context, subject string) (bool, error) {
	filter, err := json.Marshal(map[string]string{"subject": subject})
	if err != nil {
		return false, err
	}

	p, err := Read[page](ctx, c, "STREAM.LIST", filter)
	return len(p.Missing) > 0 || len(p.Streams) > 0 && string(p.Streams[0].Config["no_ack"]) != "true", err
}

// Consumers lists a stream's consumers.
func (c *Conn) Consumers(ctx context.Context, stream string) ([]Consumer, error) {
	return list(ctx, c, "CONSUMER.LIST."+stream, func(p page) []Consumer { return p.Consumers })
}

type page struct {
	Total     int        `json:"total"`
	Missing   []string   `json:"missing"`
	Streams   []Stream   `json:"streams"`
	Consumers []Consumer `json:"consumers"`
}

func list[T Stream | Consumer](ctx context.Context, c *Conn, operation string, items func(page) []T) ([]T, error) {
	var all []T
	for {
		p, err := readPage(ctx, c, operation, len(all))
		if err != nil {
			return nil, err
		}
		all = append(all, items(p)...)
		if len(all) >= p.Total || len(items(p)) == 0 {
			return all, nil
		}
	}
}

// readPage reads a page of a list. It fails if the leader of a stream or consumer has not reported.
func readPage(ctx context.Context, c *Conn, operation string, offset int) (page, error) {
	return repeatOnCluster(ctx, c, func(ctx context.Context) (page, error) {
		p, err := Call[page](ctx, c, operation, fmt.Appendf(nil, `{"offset":%d}`, offset))
		if err == nil && len(p.Missing) > 0 {
			err = leaderlessError(fmt.Sprintf("the NATS cluster did not report on %s: try again when each has a leader",
				topology.QuotedList(p.Missing)))
		}
		return p, err
	})
}
