package tfutil

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ImportID is a resource's import id, which is also its id attribute. It consists of path segments and query
// parameters. Each is percent-encoded, so a name may contain any byte:
//
//	%2F/orders?convention=shove&consumer_group=eu
type ImportID struct {
	Segments []string
	Params   map[string]string
}

// String formats the identifier. Parameters are in alphabetical order and left out if they are empty.
func (id ImportID) String() string {
	var b strings.Builder
	for i, segment := range id.Segments {
		if i > 0 {
			b.WriteByte('/')
		}
		b.WriteString(EncodeSegment(segment))
	}
	separator := byte('?')
	for _, key := range slices.Sorted(maps.Keys(id.Params)) {
		if id.Params[key] == "" {
			continue
		}
		b.WriteByte(separator)
		separator = '&'
		b.WriteString(key + "=" + EncodeSegment(id.Params[key]))
	}
	return b.String()
}

// EncodeSegment percent-encodes everything that is not unreserved in a URL.
func EncodeSegment(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }

// ParseImportID reads an identifier of the given form, such as "VHOST/TOPIC",
// that may have the given parameters.
func ParseImportID(text, form string, params ...string) (ImportID, error) {
	segmentNames := strings.Split(form, "/")
	fullSyntax := form
	if len(params) > 0 {
		fullSyntax += "?" + strings.Join(params, "=...&") + "=..."
	}
	fail := func(reason string) (ImportID, error) {
		return ImportID{}, fmt.Errorf("import id %q: %s; write it as %s, each part percent-encoded "+
			"(the default vhost is %%2F, a slash in a name %%2F, a percent sign %%25)", text, reason, fullSyntax)
	}
	head, query, _ := strings.Cut(text, "?")
	parts := strings.Split(head, "/")
	if len(parts) != len(segmentNames) {
		return fail(fmt.Sprintf("it has %d parts separated by slashes and %d are expected", len(parts), len(segmentNames)))
	}
	id := ImportID{Params: map[string]string{}}
	for i, part := range parts {
		decoded, err := url.PathUnescape(part)
		if err != nil {
			return fail(err.Error())
		}
		if decoded == "" {
			return fail("the part " + segmentNames[i] + " is empty")
		}
		id.Segments = append(id.Segments, decoded)
	}
	if query == "" {
		return id, nil
	}
	for _, pair := range strings.Split(query, "&") {
		key, value, _ := strings.Cut(pair, "=")
		if !slices.Contains(params, key) {
			return fail(fmt.Sprintf("parameter %q is not known", key))
		}
		decoded, err := url.PathUnescape(value)
		if err != nil {
			return fail(err.Error())
		}
		id.Params[key] = decoded
	}
	return id, nil
}

// NamesParams returns the import id parameters for a consumer group and a non-default convention.
func NamesParams(convention, consumerGroup types.String) map[string]string {
	params := map[string]string{"consumer_group": consumerGroup.ValueString()}
	if c := convention.ValueString(); c != string(topology.Redeliver) {
		params["convention"] = c
	}
	return params
}

// WithParam returns the identifier with one more parameter, whose value is not percent-encoded.
func (id ImportID) WithParam(name, value string) string {
	text := id.String()
	if strings.Contains(text, "?") {
		return text + "&" + name + "=" + value
	}
	return text + "?" + name + "=" + value
}

// OmitIfImplied returns value, or "" if it equals implied, so that the import id leaves it out.
func OmitIfImplied(implied, value string) string {
	if value == implied {
		return ""
	}
	return value
}
