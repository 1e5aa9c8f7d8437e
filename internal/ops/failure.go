package ops

import (
	"cmp"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// errorHeaders record a consumer's error, in order of preference: MassTransit's, Spring's, and those of every convention.
var errorHeaders = func() []string {
	names := []string{topology.HeaderMassTransitError, topology.HeaderSpringError, topology.HeaderSpringStackTrace}
	for _, c := range topology.Conventions() {
		if name := c.Headers().Error; name != "" {
			names = append(names, name)
		}
	}
	return names
}()

// addForeignFailure fills in what other libraries recorded, if the manifest's convention recorded no error.
func addForeignFailure(d *redeliver.DeadMessage) {
	if d.LastError != "" {
		return
	}
	header := func(name string) string { return topology.HeaderText(d.Headers[name]) }
	for _, name := range errorHeaders {
		d.LastError = cmp.Or(d.LastError, header(name))
	}
	d.LastError, _, _ = strings.Cut(d.LastError, "\n\tat ") // a Java stack trace
	if kind := header(topology.HeaderMassTransitErrorType); kind != "" {
		d.LastError = strings.TrimSuffix(kind+": "+d.LastError, ": ")
	}
	if d.Reason == "" {
		d.Cause = cmp.Or(d.Cause, header(topology.HeaderMassTransitReason))
		d.Reason = cmp.Or(d.LastError, header(topology.HeaderMassTransitReason))
	}
	if d.FailedAt.IsZero() {
		d.FailedAt, _ = time.Parse(time.RFC3339, header(topology.HeaderMassTransitFailedAt))
	}
}
