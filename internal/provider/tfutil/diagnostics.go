package tfutil

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// attributeOf returns the attribute of a [topology.AttributeError].
func attributeOf(err error) (path.Path, bool) {
	invalid, ok := errors.AsType[*topology.AttributeError](err)
	if !ok {
		return path.Empty(), false
	}

	root, field, isNested := strings.Cut(string(invalid.Attribute), ".")
	if isNested {
		return path.Root(root).AtName(field), true
	}
	return path.Root(root), true
}

// AddError adds a non-nil err to diags, with notes appended. The diagnostic of a [topology.AttributeError] points at
// its attribute.
func AddError(diags *diag.Diagnostics, summary string, err error, notes ...string) {
	if err == nil {
		return
	}
	detail := topology.Sentence(err) + strings.Join(notes, "")
	if attrPath, ok := attributeOf(err); ok {
		diags.AddAttributeError(attrPath, summary, detail)
	} else {
		diags.AddError(summary, detail)
	}
}

// RefuseReplacement turns a warning that a queue is in use into an error. Terraform reveals -replace and
// replace_triggered_by only in a resource's second plan, and drops the warnings of that plan.
func RefuseReplacement(warnings diag.Diagnostics, diags *diag.Diagnostics) {
	for _, w := range warnings {
		diags.AddError(w.Summary(), w.Detail()+" A replacement needs a minute without traffic. To replace it anyway, "+
			"set delete_non_empty = true.")
	}
}

// ImportBlock returns the text of an import block for an existing object.
func ImportBlock(resourceType, importID string) string {
	return fmt.Sprintf("  import {\n    to = %s.NAME\n    id = %q\n  }", resourceType, importID)
}
