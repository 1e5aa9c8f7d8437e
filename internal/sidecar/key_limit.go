package sidecar

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// checkKeyLimit checks --key-header and --workers-per-key.
func (s *Sidecar) checkKeyLimit() error {
	header := s.cfg.KeyHeader
	limit := s.cfg.Consumer.KeyLimit.Workers
	workers := s.cfg.Consumer.Workers

	switch {
	case header == "" && limit == 0:
		return nil
	case header == "":
		return errors.New("--workers-per-key needs a key: add --key-header, such as --key-header customer")
	case limit == 0:
		return errors.New("--key-header needs a limit: add --workers-per-key, such as --workers-per-key 2")
	case limit < 0 || limit > workers:
		return fmt.Errorf("--workers-per-key is %d: use 1 to --workers (%d)", limit, workers)
	case s.policy.Load().Sequenced:
		return fmt.Errorf("topic %q is sequenced, so it already gets one request for each ordering key: remove "+
			"--key-header and --workers-per-key, or serve that topic from another sidecar", s.manifest.Topic)
	default:
		return nil
	}
}

// keylessMessages is how many messages without the header of --key-header suggest a wrong name.
const keylessMessages = 50

// keyHeader reads the keys of all topics.
type keyHeader struct {
	name string
	log  *slog.Logger

	wasFound atomic.Bool
	missing  atomic.Int64
}

// keyOf returns a message's key. It warns once if the first messages have none.
func (h *keyHeader) keyOf(m *redeliver.Message) string {
	key := h.find(m)
	switch {
	case h.wasFound.Load():
	case key != "":
		h.wasFound.Store(true)
	case h.missing.Add(1) == keylessMessages:
		h.log.Warn("no message has had the header of --key-header, so nothing is limited; check its name",
			"header", h.name, "messages", keylessMessages)
	}
	return key
}

// find ignores the name's case, because HTTP does not show the application how the publisher spelled it.
func (h *keyHeader) find(m *redeliver.Message) string {
	if key := redeliver.KeyFromHeader(h.name)(m); key != "" {
		return key
	}

	for name := range m.Headers {
		if strings.EqualFold(name, h.name) {
			return redeliver.KeyFromHeader(name)(m)
		}
	}
	return ""
}
