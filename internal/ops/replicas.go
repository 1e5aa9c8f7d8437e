package ops

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const operatorCause = "operator"

// Replicas are the running consumers that are asked about waiting retries.
type Replicas struct {
	// Addresses are the URLs of their probes.
	Addresses []string
	// Token, if set, returns the token that a replica needs before it changes a message.
	Token func() (string, error)
}

type report struct{ Message }

type replicaReports struct {
	Replicas
	unanswered, gaps []string
	failure          error
	omitted          int
}

func (r Replicas) ask(context.Context, topology.Manifest) *replicaReports {
	return &replicaReports{Replicas: r}
}
func (*replicaReports) complete(*Message)       {}
func (*replicaReports) isHeld(*Message) bool    { return false }
func (*replicaReports) unstored(bool) []*report { return nil }

func (*replicaReports) act(context.Context, []*report, MoveOptions, *transfer.Report) error {
	return nil
}
