package rmqprovider

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Update renames or recreates an exchange. After a rename both exchanges have every binding. The old exchange is
// deleted once the resources that own its bindings have removed them all.
func (r *exchangeResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer exchangeIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, state exchangeModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	want, err := r.completePlan(&plan)
	if err == nil {
		err = r.update(ctx, &plan, state.Name.ValueString(), want)
	}
	if err == nil {
		tfutil.SaveUpdate(ctx, &plan, resp)
		oldNames := []string{state.Name.ValueString()}
		names := append(alternateOf(ctx, &state), oldNames[0], want.Name)
		err = r.Runtime.FinishUpdate(ctx, want.VHost, rmqplan.NewExchange, oldNames, names, &resp.Diagnostics)
	}
	r.Runtime.AddFailure(&resp.Diagnostics, "Could not update the exchange", err)
}

// alternateOf returns the alternate exchange in the state, if there is one.
func alternateOf(ctx context.Context, m *exchangeModel) []string {
	arguments := rmqplan.ParseStateArguments("", tfutil.MapOf(ctx, m.Arguments)).Arguments
	if name, ok := arguments[rmqtopology.ArgAlternateExchange].(string); ok {
		return []string{name}
	}
	return nil
}

func (r *exchangeResource) update(
	ctx context.Context, plan *exchangeModel, oldName string, want rmqadmin.LiveExchange,
) error {
	admin, err := r.Runtime.ClientForWrite()
	if err != nil {
		return err
	}
	j, err := r.Runtime.Journal(ctx, want.VHost)
	if err != nil {
		return err
	}

	relatedNames := j.RelatedNames([]string{oldName}, rmqplan.NewExchange, rmqplan.Rename)
	unlock, err := r.Runtime.LockExchanges(ctx, want.VHost, append(slices.Clone(relatedNames), want.Name)...)
	if err != nil {
		return err
	}
	defer unlock()

	// Another resource may have finished a rename during the wait for the lock.
	relatedNames = j.RelatedNames([]string{oldName}, rmqplan.NewExchange, rmqplan.Rename)
	if err := r.restore(ctx, j, relatedNames, want); err != nil {
		return err
	}
	isOwnName := slices.Contains(relatedNames, want.Name)
	live, err := admin.Exchange(ctx, want.VHost, want.Name)
	exists := err == nil
	switch {
	case errors.Is(err, rmqadmin.ErrNotFound):
		err = nil
	case exists && !isOwnName:
		err = plan.existing(live, want).Check(true).Err()
	}
	if err != nil {
		return err
	}
	if oldName != want.Name {
		bindings, _ := rmqchange.ExchangeBindings(ctx, admin, want.VHost, oldName) // TakeOverBindings reports an error
		step := rmqplan.Step{Kind: rmqplan.Rename, From: oldName, To: want.Name}
		if err := rmqchange.CheckExchangeRename(ctx, admin, want.VHost, step, bindings); err != nil {
			return err
		}
	}
	for _, name := range append(relatedNames, want.Name) {
		if name != oldName {
			j.Add(rmqplan.Step{Kind: rmqplan.NewExchange, From: oldName, To: name})
		}
	}
	if err := j.Save(ctx); err != nil {
		return err
	}
	if !exists {
		err = admin.CreateExchange(ctx, want.VHost, want)
	} else if rmqchange.ExchangeDiffers(live, want) {
		err = r.Runtime.RecreateExchange(ctx, j, want, plan.DeleteInUse.ValueBool())
	}
	if err != nil {
		return err
	}
	isRevert := want.Name == oldName || j.Has(func(s rmqplan.Step) bool {
		return s.Kind == rmqplan.Rename && s.From == want.Name
	})
	return rmqchange.TakeOverBindings(ctx, admin, j, want, relatedNames, isRevert)
}

// restore restores the saved bindings of the named exchanges. All but want keep their old settings.
func (r *exchangeResource) restore(
	ctx context.Context, j *journal.Journal, names []string, want rmqadmin.LiveExchange,
) error {
	for _, name := range names {
		e := rmqadmin.LiveExchange{Name: name, VHost: want.VHost}
		if name == want.Name {
			e = want
		}

		if err := r.Runtime.RestoreExchange(ctx, j, e); err != nil {
			return err
		}
	}
	return nil
}

// hasUnfinishedChange reports whether a rename or a recreation of the exchange is unfinished.
func (r *exchangeResource) hasUnfinishedChange(
	ctx context.Context, vhost, name string, diags *diag.Diagnostics,
) (bool, error) {
	j, err := r.Runtime.Journal(ctx, vhost)
	if err != nil {
		return false, nil //nolint:nilerr // if the vhost cannot be listed, the next read says why
	}
	relatedNames := j.RelatedNames([]string{name}, rmqplan.NewExchange, rmqplan.Rename)
	for _, relatedName := range relatedNames {
		r.Runtime.NoteInState(tfutil.ObjectKey("exchange", vhost, relatedName))
	}
	if rmqchange.ReadRecreations(j, vhost, relatedNames, diags) {
		return true, nil
	}
	if j.Has(func(s rmqplan.Step) bool {
		return s.Kind == rmqplan.NewExchange && slices.Contains(relatedNames, s.To) ||
			s.Kind == rmqplan.Rename && s.From == name
	}) {
		return true, nil
	}
	return r.Runtime.ReadSteps(ctx, j, vhost, func(s rmqplan.Step) bool {
		return s.Kind == rmqplan.Rename && s.To == name
	}, diags)
}

// finishBeforeDelete prepares the delete of an exchange. It reads the journal, the list of pending changes that is
// stored on the broker. It performs the changes that keep the exchange in use or wait for it, and cancels the
// exchange's remaining renames.
func (r *exchangeResource) finishBeforeDelete(ctx context.Context, vhost, name string, diags *diag.Diagnostics) error {
	j, err := r.Runtime.Journal(ctx, vhost)
	if err != nil {
		return nil //nolint:nilerr // the delete says why the vhost cannot be read
	}
	relatedNames := j.RelatedNames([]string{name}, rmqplan.NewExchange, rmqplan.Rename)
	if err := r.restore(ctx, j, relatedNames, rmqadmin.LiveExchange{VHost: vhost}); err != nil {
		return err
	}
	if err := r.Runtime.FinishSteps(ctx, vhost, relatedNames, diags); err != nil {
		return err
	}
	for _, s := range j.Steps(func(s rmqplan.Step) bool { return s.Kind == rmqplan.Rename && s.To == name }) {
		rmqchange.WarnOfLeftover(rmqchange.Object{Kind: "exchange", VHost: vhost, Name: s.From}, diags)
	}
	j.Cancel(func(s rmqplan.Step) bool {
		return (s.Kind == rmqplan.NewExchange || s.Kind == rmqplan.Rename) && slices.Contains(relatedNames, s.To)
	})
	return j.Save(ctx)
}
