package applysearch

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/plansummary"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// review is the summary of the saved plan that a step has applied at the first try.
type review struct {
	text string
	// loss is the worst loss that the summary claims for the edit.
	loss topology.Loss
	// predictsFailure is true if the summary says that the apply will fail.
	predictsFailure bool
}

func (s *stepRun) readSummary(ctx context.Context) (*review, error) {
	planJSON, err := s.workspace.terraform(ctx, "show", "-json", editPlanFile).Output()
	if err != nil {
		return nil, fmt.Errorf("showing the plan: %w", err)
	}
	summary, err := plansummary.Read(planJSON)
	if err != nil {
		return nil, err
	}

	resources := summary.Others
	for _, topic := range summary.Topics {
		resources = append(resources, topic.Resources...)
	}

	r := &review{text: summary.Text()}
	for _, resource := range resources {
		changes := resource.Edits
		for _, object := range resource.Objects {
			r.loss = r.loss.Or(object.Loss)
			changes = append(changes, object.Settings...)
		}
		for _, change := range changes {
			r.loss = r.loss.Or(change.Loss)
		}
		r.predictsFailure = r.predictsFailure || resource.Failure != ""
	}
	return r, nil
}

// checkSummary compares the summary's claims with the ledger.
func (s *stepRun) checkSummary() {
	lost := s.ledger.describeLost()
	s.tally.count(summaryChecked, "claimed loss: "+string(cmp.Or(s.review.loss, "none")))

	switch {
	case s.review.predictsFailure:
		s.addViolation("R1", "the summary predicts a failure, and the apply succeeded", s.review.text)
	case lost != "" && s.review.loss == "":
		s.addViolation("R1", "messages are lost, and the summary claims no loss", lost+s.review.text)
	case lost == "" && s.review.loss == topology.LossCertain && s.Load == Full:
		s.addViolation("R1", "the summary claims a loss, and all messages arrived", s.review.text)
	case lost == "" && s.Loses:
		s.addViolation("test", "an edit that must lose messages lost none", s.review.text)
	}
}
