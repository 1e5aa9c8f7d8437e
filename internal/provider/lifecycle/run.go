package lifecycle

import (
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// Setting is a text attribute of the provider that says how to connect.
type Setting struct {
	Name, Description string
	Secret            bool
}

// ConnectionAttributes describes a broker's settings, and those for a password and for TLS.
func ConnectionAttributes(envName func(string) string, settings ...Setting) map[string]schema.Attribute {
	attributes := map[string]schema.Attribute{}
	for _, s := range append(settings,
		Setting{"username", "The user's name.", false},
		Setting{"password", "The user's password.", true},
		Setting{"ca_cert", "The CA bundle that verifies the server, as PEM or a path.", false},
		Setting{"client_cert", "The client certificate, as PEM or a path.", false},
		Setting{"client_key", "The client certificate's key, as PEM or a path.", true},
	) {
		attributes[s.Name] = schema.StringAttribute{
			Optional: true, Sensitive: s.Secret, MarkdownDescription: s.Description + " Defaults to `" + envName(s.Name) + "`.",
		}
	}
	return attributes
}

// Given returns the settings that the provider's attribute has.
func Given(object types.Object) map[string]string {
	given := map[string]string{}
	for name, value := range object.Attributes() {
		if value.IsNull() {
			continue
		}
		switch value := value.(type) {
		case types.String:
			given[name] = value.ValueString()
		case types.Bool:
			given[name] = strconv.FormatBool(value.ValueBool())
		}
	}
	return given
}

// Words are a broker's terms in messages.
type Words struct {
	// Broker is its name, and Store what keeps its messages, such as "stream".
	Broker, Store string
	// Uses lists the attributes by which a topic names another resource's queue.
	Uses string
	// Remedy is the first step against a loss; "" stands for draining the queue.
	Remedy string
}

// StreamWords are the words of a broker of streams.
func StreamWords(broker string) Words {
	return Words{Broker: broker, Store: "stream", Uses: "dead_letter_queue or parked_queue"}
}

// title is Store at the start of a sentence.
func (w Words) title() string { return strings.ToUpper(w.Store[:1]) + w.Store[1:] }

// Run is what the resources of one broker share during a plan or an apply.
type Run struct {
	*tfutil.Run
	Words
	// Unknown says that the provider's configuration depends on a resource that is not applied yet.
	Unknown bool
	Claims  tfutil.Claims

	unchecked sync.Once
}

// NewRun starts a run with the provider's attribute for the broker.
func NewRun(words Words, object types.Object, setup tfutil.Setup) *Run {
	run := tfutil.NewRun(setup.Convention, setup.ConsumerGroup)
	return &Run{Run: run, Words: words, Unknown: !tfutil.FullyKnown(object)}
}

// ClaimDelete notes that the plan deletes a stream, and refuses that if a topic uses it.
func (r *Run) ClaimDelete(stream string, diags *diag.Diagnostics) {
	if r.Claims.Add(stream, tfutil.Destroys)&tfutil.Uses != 0 {
		r.refuseInUse(stream, diags)
	}
}

// ClaimUse notes a topic's dead-letter and parked queues, and refuses those that the plan deletes.
func (r *Run) ClaimUse(streams []string, diags *diag.Diagnostics) {
	for _, stream := range streams {
		if r.Claims.Add(stream, tfutil.Uses)&tfutil.Destroys != 0 {
			r.refuseInUse(stream, diags)
		}
	}
}

func (w Words) refuseInUse(stream string, diags *diag.Diagnostics) {
	diags.AddError(fmt.Sprintf("%s %q is still in use", w.title(), stream), "This plan deletes the "+w.Store+
		", but a topic still names it as its "+w.Uses+". Change the topic too, or keep the queue.")
}

// ClaimOwn notes the object that a resource owns, and refuses the second resource that creates it. reader is the
// broker's word for what reads a stream.
func (r *Run) ClaimOwn(key, reader string, creates bool, diags *diag.Diagnostics) {
	claim := tfutil.Keeps
	if creates {
		claim = tfutil.Creates
	}
	if r.Claims.Add(key, claim)&tfutil.Creates != 0 && creates {
		diags.AddError(fmt.Sprintf("Two resources create %q", key),
			"Each "+r.Store+" and each "+reader+" belongs to one resource. Rename or remove one of them.")
	}
	r.ClaimShift(key, claim, diags)
}

// ClaimShift refuses an object that one resource destroys or leaves, and another one needs. Terraform does not order
// the two, so one would fail, or delete what the other has just taken.
func (r *Run) ClaimShift(key string, claim tfutil.Claim, diags *diag.Diagnostics) {
	conflicts := map[tfutil.Claim]tfutil.Claim{
		tfutil.Creates: tfutil.Destroys | tfutil.Leaves, tfutil.Keeps: tfutil.Destroys,
		tfutil.Destroys: tfutil.Creates | tfutil.Keeps, tfutil.Leaves: tfutil.Creates,
	}[claim]
	if r.Claims.Add("address of "+key, claim)&conflicts != 0 {
		diags.AddError(fmt.Sprintf("Two resources have %q", key), "One resource of this plan gives it up, and another "+
			"one needs it. "+tfutil.ShiftAdvice+" Otherwise free the name in an earlier apply.")
	}
}
