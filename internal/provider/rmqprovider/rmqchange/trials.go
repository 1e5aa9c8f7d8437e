package rmqchange

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
)

// TrialCache caches the results of one run's trials. In a trial, a plan declares a temporary object to find out whether
// RabbitMQ accepts its settings.
type TrialCache struct {
	mu      sync.Mutex
	results map[string]func() (refusal string, err error)
}

// Once runs a trial on the first call with a key. Later calls get the same result.
func (t *TrialCache) Once(key string, try func() (refusal string, err error)) (refusal string, err error) {
	t.mu.Lock()
	if t.results == nil {
		t.results = map[string]func() (string, error){}
	}
	result, ok := t.results[key]
	if !ok {
		result = sync.OnceValues(try)
		t.results[key] = result
	}
	t.mu.Unlock()
	return result()
}

// WarnOfSkippedTrial reports a trial that could not be made. If the RabbitMQ user may change the object o but may not
// declare the temporary object, it warns only if the parameter replaces is true, which means that the plan recreates o.
func (rt *Runtime) WarnOfSkippedTrial(
	ctx context.Context, diags *diag.Diagnostics, o Object, replaces bool, err error,
) {
	switch {
	case err == nil:
	case !errors.Is(err, rmqadmin.ErrUnauthorized):
		rt.WarnUnchecked(diags, err)
	case rt.PlansReadOnly(ctx, o.VHost, o.Name, diags):
	case replaces:
		diags.AddWarning(fmt.Sprintf("The replacement of %q was not tested", o.Name),
			fmt.Sprintf("The provider's user may not declare a trial %[1]s in vhost %[2]q. If RabbitMQ refuses the new settings, apply fails. "+
				"Give the user the configure permission on names that start with %[3]q, and plan again.", o.Kind, o.VHost,
				o.Name+"-trial-"))
	}
}
