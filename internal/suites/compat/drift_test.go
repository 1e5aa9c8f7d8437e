package compat_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestIgnoredDriftOnRabbitMQ(t *testing.T) {
	t.Parallel()
	eachSince(t, fdf4b567, func(t *testing.T, r release) {
		r.checkIgnoredDrift(t, "rabbitmq", reach(t, rmqtest.Shared(t), "compat-"+string(r)+"-drift"))
	})
}

// checkIgnoredDrift plans on a state that has the broker's value in an attribute, and the last applied value in its
// private data. No attribute can drift on Redis.
func (r release) checkIgnoredDrift(t *testing.T, broker string, env []string) {
	t.Helper()
	if !r.since(fdf4b567) {
		return
	}
	name := broker + "-drift"
	operator, then := r.newWorkspace(t, name, env), r.newWorkspace(t, name, env)
	stopIgnoring := func(c *tftest.CLI) { c.Edit("lifecycle {", "# lifecycle {") }
	stopIgnoring(operator)
	if r.updating() {
		then.Apply()
		operator.Write("terraform.tfstate", then.Read("terraform.tfstate"))
	}
	operator.Apply("-var=drifted=true")
	if r.updating() {
		then.Apply()
		r.keep(t, read(t, filepath.Join(then.Dir, "terraform.tfstate")), name, "state.json")
	}
	then.Write("terraform.tfstate", string(read(t, r.fixture(name, "state.json"))))
	if out, err := then.Try("plan", "-no-color", "-detailed-exitcode"); err != nil {
		r.broken(t, "their state with ignored drift on %s plans a change: %v\n%s", broker, err, out)
	}
	// Only the private data tells this from an edit of the configuration.
	stopIgnoring(then)
	out := then.Plan("-out=plan")
	isExplained := strings.Contains(out, "differs from the") || strings.Contains(out, "will be recreated")
	if !strings.Contains(out, "1 to change") || !isExplained {
		r.broken(t, "their drift on %s is not reported once it is no longer ignored:\n%s", broker, out)
	}

	if r == latest {
		then.Write("plan.json", then.Must("show", "-json", "plan"))
		checkOutput(t, name+".txt", nil, [][]string{{"plan", "summary", filepath.Join(then.Dir, "plan.json")}})
	}
}
