package sidecar

import (
	"fmt"
	"regexp"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// requestIDHeader is the header that can match an answer to its request. If the application echoes it, a 2xx from
// something else, such as a proxy's placeholder page, cannot acknowledge a message. X-Request-Id would prove nothing,
// because proxies copy it into answers themselves.
const requestIDHeader = "Redeliver-Request-Id"

// documentStart matches the start of a whole HTML document, and no fragment. The content type would prove nothing,
// because PHP declares a plain "ok" as HTML.
var documentStart = regexp.MustCompile(`(?is)^\x{FEFF}?(?:\s|<!--.*?-->|<\?xml[^>]*>)*<(?:!doctype\s+)?html[\s>]`)

// checkID returns an error if an answer may not be the application's. Error pages have no id, so only some outcomes
// need the id. An ack needs it. A reject or park needs it if the Redeliver-Outcome header chose that outcome, or if the
// topic has no dead-letter queue.
func (s *Sidecar) checkID(r response, o redeliver.Outcome) error {
	isFinal := o.Kind() == redeliver.OutcomeReject || o.Kind() == redeliver.OutcomePark
	needsID := o.Kind() == redeliver.OutcomeAck || isFinal && (r.outcome != "" || s.policy.Load().DeadLetter == nil)
	switch {
	case r.hasWrongID:
		return fmt.Errorf("%w (wrong %s: copy it unchanged, read the whole body, and answer once)", s.statusError(r),
			requestIDHeader)
	case r.id != "":
		s.hasEchoedID.Store(true)
	case needsID && s.cfg.RequireID:
		return fmt.Errorf("%w (no %s: check --url, and copy that header into every answer)", s.statusError(r),
			requestIDHeader)
	case s.cfg.AllowMissingID: // the user trusts every answer without an id
	case o.Kind() == redeliver.OutcomeAck && documentStart.MatchString(r.body):
		// A login page or a catch-all route answers 200 before any handler has had the chance to echo an id.
		return fmt.Errorf("%w (a web page without %s: check --url; if the handler answers with a page, "+
			"copy that header into its answers, or pass --allow-missing-id)", s.statusError(r), requestIDHeader)
	case needsID && s.hasEchoedID.Load():
		return fmt.Errorf("%w (no %s, unlike earlier answers: copy that header into every answer, "+
			"or pass --allow-missing-id)", s.statusError(r), requestIDHeader)
	}
	return nil
}
