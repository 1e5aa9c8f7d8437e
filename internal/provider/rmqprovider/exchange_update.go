package rmqprovider

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Update renames or recreates an exchange. After a rename both exchanges have every binding, and the old one is deleted
// once their owners have released them all.
func (r *exchangeResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer exchangeForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, state exchangeModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	want, err := r.finish(&plan)
	if err == nil {
		err = r.update(ctx, &plan, state.Name.ValueString(), want)
	}
	if err == nil {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
		old := []string{state.Name.ValueString()}
		names := append(alternateOf(ctx, &state), old[0], want.Name)
		err = r.rt.finishUpdate(ctx, want.VHost, journal.NewExchange, old, names, &resp.Diagnostics)
	}
	r.rt.addFailure(&resp.Diagnostics, "Could not update the exchange", err)
}

// alternateOf returns the alternate exchange in the state, if there is one.
func alternateOf(ctx context.Context, m *exchangeModel) []string {
	arguments := mirrored("", tfutil.MapOf(ctx, m.Arguments)).Arguments
	if name, ok := arguments[rmqtopology.ArgAlternateExchange].(string); ok {
		return []string{name}
	}
	return nil
}

func (r *exchangeResource) update(ctx context.Context, plan *exchangeModel, old string, want rmqadmin.LiveExchange) error {
	admin, err := r.rt.Admin()
	if err != nil {
		return err
	}
	j, err := r.rt.journal(ctx, want.VHost)
	if err != nil {
		return err
	}
	lock := r.rt.routesLock(want.VHost)
	lock.Lock()
	defer lock.Unlock()
	family := j.Family([]string{old}, journal.NewExchange, journal.Rename)
	own := slices.Contains(family, want.Name)
	live, err := admin.Exchange(ctx, want.VHost, want.Name)
	exists := err == nil
	switch {
	case errors.Is(err, rmqadmin.ErrNotFound):
		err = nil
	case exists && !own:
		err = refuseAdoption(plan, live, want)
	}
	if err != nil {
		return err
	}
	if old != want.Name {
		bindings, _ := exchangeBindings(ctx, admin, want.VHost, old) // takeOver reports an error
		step := journal.Step{Kind: journal.Rename, From: old, To: want.Name}
		if err := mayRenameExchange(ctx, admin, want.VHost, step, bindings); err != nil {
			return err
		}
	}
	for _, name := range append(family, want.Name) {
		if name != old {
			j.Add(journal.Step{Kind: journal.NewExchange, From: old, To: name})
		}
	}
	if err := j.Save(ctx); err != nil {
		return err
	}
	if !exists {
		err = admin.CreateExchange(ctx, want.VHost, want)
	} else if differsFrom(live, want) {
		err = recreateExchange(ctx, admin, want, plan.DeleteInUse.ValueBool())
	}
	if err != nil {
		return err
	}
	reverts := want.Name == old || j.Has(func(s journal.Step) bool { return s.Kind == journal.Rename && s.From == want.Name })
	return takeOver(ctx, admin, j, want, family, reverts)
}

// takeOver copies the bindings of the resource's other exchanges to the wanted one, and adds the steps that delete them.
// reverts is true if the wanted exchange was there before the others.
func takeOver(ctx context.Context, admin *rmqadmin.Client, j *journal.Journal, want rmqadmin.LiveExchange, family []string, reverts bool) error {
	var steps []journal.Step
	for _, name := range family {
		step := journal.Step{Kind: journal.Rename, From: name, To: want.Name}
		if name == want.Name || j.Has(func(s journal.Step) bool { return s.Kind == step.Kind && s.From == name && s.To == want.Name }) {
			continue
		}
		bindings, err := exchangeBindings(ctx, admin, want.VHost, name)
		if err != nil {
			return err
		}
		originals, err := exchangeBindings(ctx, admin, want.VHost, want.Name)
		if err != nil {
			return err
		}
		steps = append(steps, step)
		for i, b := range step.Renamed(bindings) {
			if len(present([]rmqtopology.Binding{b}, originals)) == 0 {
				if j.Releases(bindings[i]) {
					continue // no resource would remove the copy
				}
				if err := admin.Bind(ctx, want.VHost, b); err != nil {
					return err
				}
			} else if reverts && !j.Releases(b) {
				// Its owner still uses the original, so this is a copy that no resource would release.
				steps = append(steps, journal.Step{Kind: journal.Unbind, Binding: &bindings[i]})
			}
		}
	}
	if j.Cancel(func(s journal.Step) bool { return s.Kind == journal.Rename && s.From == want.Name }) {
		j.Cancel(func(s journal.Step) bool { return s.Kind == journal.Unbind && slices.Contains(s.Names(), want.Name) })
	}
	j.Add(steps...)
	return nil
}

func exchangeBindings(ctx context.Context, admin broker, vhost, name string) ([]rmqtopology.Binding, error) {
	from, to, err := admin.ExchangeBindings(ctx, vhost, name)
	if errors.Is(err, rmqadmin.ErrNotFound) {
		return nil, nil
	}
	return slices.Concat(from, to), err
}

// recreateExchange gives an exchange other settings under the same name. Messages are lost until it has its bindings
// again, so it must be unused unless inUse is set.
func recreateExchange(ctx context.Context, admin *rmqadmin.Client, want rmqadmin.LiveExchange, inUse bool) error {
	users, err := admin.FreshView().ExchangeUsers(ctx, want.VHost, want.Name)
	if err != nil {
		return err
	}
	if len(users) > 0 && !inUse {
		return errors.New(cannotRecreate(want, users))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout) // an interruption would lose the bindings
	defer cancel()
	if err := admin.DeleteExchange(ctx, want.VHost, want.Name); err != nil {
		return err
	}
	created := admin.CreateExchange(ctx, want.VHost, want)
	var lost []rmqtopology.Binding
	for _, user := range users {
		if user.Binding != nil && (created != nil || admin.Bind(ctx, want.VHost, *user.Binding) != nil) {
			lost = append(lost, *user.Binding)
		}
	}
	if len(lost) > 0 {
		return errors.Join(created, fmt.Errorf("these bindings of exchange %q could not be restored. Recreate by hand any "+
			"that no resource manages:\n%s", want.Name, listBindings(lost)))
	}
	return created
}

func cannotRecreate(want rmqadmin.LiveExchange, users []rmqadmin.ExchangeUser) string {
	return fmt.Sprintf("RabbitMQ cannot change an exchange, and exchange %q in vhost %q would drop messages while it is "+
		"recreated. It is used by:\n%s\nChange its name too: apply then builds the new exchange beside the old one, "+
		"and publishers must use the new name. To accept the loss instead, set delete_in_use = true",
		want.Name, want.VHost, listUsers(users))
}

func listUsers(users []rmqadmin.ExchangeUser) string {
	lines := make([]string, len(users))
	for i, user := range users {
		lines[i] = "  " + user.String()
	}
	return strings.Join(lines, "\n")
}

// readProgress reports whether a rename of the exchange is unfinished.
func (r *exchangeResource) readProgress(ctx context.Context, vhost, name string, diags *diag.Diagnostics) (bool, error) {
	j, err := r.rt.journal(ctx, vhost)
	if err != nil {
		return false, nil //nolint:nilerr // if the vhost cannot be listed, the next read says why
	}
	family := j.Family([]string{name}, journal.NewExchange, journal.Rename)
	for _, member := range family {
		r.rt.See(tfutil.ObjectKey("exchange", vhost, member))
	}
	if j.Has(func(s journal.Step) bool {
		return s.Kind == journal.NewExchange && slices.Contains(family, s.To) || s.Kind == journal.Rename && s.From == name
	}) {
		return true, nil
	}
	return r.rt.readSteps(ctx, j, vhost, func(s journal.Step) bool { return s.Kind == journal.Rename && s.To == name }, diags)
}

// forget finishes the steps that keep an exchange in use or wait for it, and cancels the rest of its renames.
func (r *exchangeResource) forget(ctx context.Context, vhost, name string, diags *diag.Diagnostics) error {
	j, err := r.rt.journal(ctx, vhost)
	if err != nil {
		return nil //nolint:nilerr // the delete says why the vhost cannot be read
	}
	family := j.Family([]string{name}, journal.NewExchange, journal.Rename)
	if err := r.rt.finishSteps(ctx, vhost, family, diags); err != nil {
		return err
	}
	for _, s := range j.Steps(func(s journal.Step) bool { return s.Kind == journal.Rename && s.To == name }) {
		warnOfLeft(object{"exchange", vhost, s.From}, diags)
	}
	j.Cancel(func(s journal.Step) bool {
		return (s.Kind == journal.NewExchange || s.Kind == journal.Rename) && slices.Contains(family, s.To)
	})
	return j.Save(ctx)
}
