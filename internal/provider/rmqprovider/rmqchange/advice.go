package rmqchange

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// withOverrideHint adds the attribute with which the user can override a refusal, if there is one.
func withOverrideHint(err error) error {
	switch {
	case errors.As(err, new(*migration.ByNameError)), errors.As(err, new(*rmqplan.UsedNameError)):
		return fmt.Errorf("%w. To accept the loss, set allow_default_exchange_loss = true", err)
	case errors.Is(err, migration.ErrMayOverflow):
		return fmt.Errorf("%w. To accept an overflow, set delete_non_empty = true", err)
	default:
		return err
	}
}

// limitAdvice gathers the facts for [rmqplan.Step.LimitAdvice].
func limitAdvice(ctx context.Context, view *rmqadmin.View, vhost string, s rmqplan.Step) string {
	live, found, _ := view.FindQueue(ctx, vhost, s.From)
	if !found {
		return ""
	}
	return s.LimitAdvice(live.Arguments)
}

// AlternateAdvice returns the Terraform code of a policy that gives an exchange its first alternate exchange. It
// returns "" for other edits.
func (rt *Runtime) AlternateAdvice(ctx context.Context, want rmqadmin.LiveExchange) string {
	const key = rmqtopology.ArgAlternateExchange
	view := rt.Admin.View()
	alternate, _ := want.Arguments[key].(string)
	want.Arguments = want.Arguments.Clone()
	delete(want.Arguments, key)
	live, err := view.Exchange(ctx, want.VHost, want.Name)
	policies, listErr := view.Policies(ctx, want.VHost)
	if err != nil || listErr != nil || ExchangeDiffers(live, want) {
		return ""
	}
	return rmqplan.AlternateAdvice(want.VHost, want.Name, alternate, policies)
}
