package sidecar

import (
	"errors"
	"fmt"
	"strings"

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

// keyFromHeader is [redeliver.KeyFromHeader] for a name in any case, because HTTP does not show the application how the
// publisher spelled it.
func keyFromHeader(name string) func(*redeliver.Message) string {
	exact := redeliver.KeyFromHeader(name)

	return func(m *redeliver.Message) string {
		if key := exact(m); key != "" {
			return key
		}
		for other := range m.Headers {
			if strings.EqualFold(other, name) {
				return redeliver.KeyFromHeader(other)(m)
			}
		}
		return ""
	}
}
