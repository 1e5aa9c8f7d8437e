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

// Setting describes a string attribute of the provider's connection settings.
type Setting struct {
	Name, Description string
	Secret            bool
}

// ConnectionAttributes returns the schema of the given settings, plus the common credentials and TLS settings.
func ConnectionAttributes(envName func(string) string, settings ...Setting) map[string]schema.Attribute {
	attributes := map[string]schema.Attribute{}
	for _, s := range append(settings,
		Setting{"username", "The user's name.", false},
		Setting{"password", "The user's password.", true},
		FileSetting("password"),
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

// FileSetting returns the attribute that names a file with the value of a secret attribute.
func FileSetting(name string) Setting {
	return Setting{
		Name: name + "_file", Description: "The path of a file to use instead of `" + name + "`. It is read for each login.",
	}
}

// ConfiguredSettings returns the non-null string and bool attributes of object as text, by name.
func ConfiguredSettings(object types.Object) map[string]string {
	settings := map[string]string{}
	for name, value := range object.Attributes() {
		if value.IsNull() {
			continue
		}
		switch value := value.(type) {
		case types.String:
			settings[name] = value.ValueString()
		case types.Bool:
			settings[name] = strconv.FormatBool(value.ValueBool())
		}
	}
	return settings
}

// Terms holds the broker-specific terms that diagnostics use.
type Terms struct {
	// Broker is the broker's name. Store is its term for the object that stores messages, such as "stream".
	Broker, Store string
	// Uses lists the attributes by which a topic names another resource's queue.
	Uses string
}

// StreamTerms returns the terms of a broker that stores messages in streams.
func StreamTerms(broker string) Terms {
	return Terms{Broker: broker, Store: "stream", Uses: "dead_letter_queue or parked_queue"}
}

// capitalizedStore returns Store for use at the start of a sentence.
func (w Terms) capitalizedStore() string { return strings.ToUpper(w.Store[:1]) + w.Store[1:] }

// Run is the state that the resources of one broker share during a plan or an apply.
type Run struct {
	*tfutil.Run
	Terms
	// ConfigUnknown is true if the provider's configuration depends on a resource that is not applied yet.
	ConfigUnknown bool
	// Claims records the actions that resources plan for each broker object, such as creating, using or destroying it.
	// Each Claim method adds an action, and reports a conflict with the actions recorded before.
	Claims tfutil.Claims

	warnUncheckedOnce sync.Once
}

// NewRun returns the shared state for a plan or an apply. The parameter object holds the broker's connection settings
// from the provider block.
func NewRun(words Terms, object types.Object, setup tfutil.Setup) *Run {
	return &Run{Run: setup.NewRun(), Terms: words, ConfigUnknown: !tfutil.FullyKnown(object)}
}

// ClaimDelete notes that the plan deletes a stream, and refuses that if a topic uses it.
func (r *Run) ClaimDelete(stream string, diags *diag.Diagnostics) {
	if r.Claims.Add(stream, tfutil.Destroys)&tfutil.Uses != 0 {
		r.refuseInUse(stream, diags)
	}
}

// ClaimUse records a topic's dead-letter and parked queues, and adds an error for each queue that the plan deletes.
func (r *Run) ClaimUse(streams []string, diags *diag.Diagnostics) {
	for _, stream := range streams {
		if r.Claims.Add(stream, tfutil.Uses)&tfutil.Destroys != 0 {
			r.refuseInUse(stream, diags)
		}
	}
}

func (w Terms) refuseInUse(stream string, diags *diag.Diagnostics) {
	diags.AddError(fmt.Sprintf("%s %q is still in use", w.capitalizedStore(), stream), "This plan deletes the "+w.Store+
		", but a topic still names it as its "+w.Uses+". Change the topic too, or keep the queue.")
}

// ClaimOwnership records that a resource owns an object, and adds an error if two resources create it. readerNoun is
// the broker's term for the reader of a stream, such as a consumer or a group.
func (r *Run) ClaimOwnership(key, readerNoun string, creates bool, diags *diag.Diagnostics) {
	claim := tfutil.Keeps
	if creates {
		claim = tfutil.Creates
	}
	if r.Claims.Add(key, claim)&tfutil.Creates != 0 && creates {
		diags.AddError(fmt.Sprintf("Two resources create %q", key),
			"Each "+r.Store+" and each "+readerNoun+" belongs to one resource. Rename or remove one of them.")
	}
	r.ClaimAddress(key, claim, diags)
}

// ClaimAddress adds an error if one resource destroys or renames an object that another resource creates or keeps.
// Terraform does not order the two resources, so one of them would fail, or delete the object that the other has just
// taken over.
func (r *Run) ClaimAddress(key string, claim tfutil.Claim, diags *diag.Diagnostics) {
	conflicts := map[tfutil.Claim]tfutil.Claim{
		tfutil.Creates: tfutil.Destroys | tfutil.RenamesFrom, tfutil.Keeps: tfutil.Destroys,
		tfutil.Destroys: tfutil.Creates | tfutil.Keeps, tfutil.RenamesFrom: tfutil.Creates,
	}[claim]
	if r.Claims.Add("address of "+key, claim)&conflicts != 0 {
		diags.AddError(fmt.Sprintf("Two resources have %q", key), "One resource of this plan gives it up, and another "+
			"one needs it. "+tfutil.AddressChangeAdvice+" Otherwise free the name in an earlier apply.")
	}
}
