package ops

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Check is what verify and audit say about a topic.
type Check struct {
	// Drift is nil after DriftErr, and for a discovered topic, which has no manifest to compare the broker with.
	Drift    *verify.Report
	DriftErr error

	// Audit can cover other topics too, which then share it. It is nil after AuditErr.
	Audit    *Audit
	AuditErr error
	// IsAuditDenied says that AuditErr is about a listing, which the role operator may not request.
	IsAuditDenied bool
}

// Verifier compares the broker with a manifest.
type Verifier func(context.Context, topology.Manifest) (verify.Report, error)

// AuditCheck returns a check that has only the result of an audit.
func AuditCheck(audit Audit, err error) Check {
	if err != nil {
		return Check{AuditErr: err}
	}
	return Check{Audit: &audit}
}

// CheckEach returns a copy of the audit's check for each topic, with the topic's drift.
func CheckEach(ctx context.Context, manifests []topology.Manifest, audit Check, compare Verifier) []Check {
	checks := make([]Check, len(manifests))
	var group errgroup.Group
	group.SetLimit(statusReaders)

	for i, m := range manifests {
		checks[i] = audit
		if m.Discovery != nil {
			continue
		}

		group.Go(func() error {
			if report, err := compare(ctx, m); err != nil {
				checks[i].DriftErr = err
			} else {
				checks[i].Drift = &report
			}
			return nil
		})
	}

	_ = group.Wait() // the checks have the errors
	return checks
}

// FailedChecks returns the checks of topics whose broker cannot be reached.
func FailedChecks(manifests []topology.Manifest, err error) []Check {
	return slices.Repeat([]Check{{DriftErr: err, AuditErr: err}}, len(manifests))
}

// Verify is the [Verifier] of a broker that has no bulk read.
func (open Opener) Verify(ctx context.Context, m topology.Manifest) (verify.Report, error) {
	topic, err := open(ctx, m)
	if err != nil {
		return verify.Report{}, err
	}
	return topic.Verify(ctx)
}
