// Package mergepatch applies a JSON merge patch (RFC 7396) to an object. It splices the text instead of encoding it
// again, so everything that the patch does not name keeps its bytes: numbers, escapes, order and white space.
package mergepatch

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

// Patch is a parsed patch.
type Patch struct {
	// Digest is the start of the SHA-256 of the compact patch.
	Digest string
	edits  []edit
}

// edit is a member of a patch. If its value is an object, children has that object's members.
type edit struct {
	member
	children []edit
}

// Change is a value that a patch changes. Old and New are JSON texts; "" is an absent value.
type Change struct {
	Path []string `json:"path"`
	Old  string   `json:"old,omitempty"`
	New  string   `json:"new,omitempty"`
}

const (
	whitespace  = " \t\r\n"
	maxDepth    = 100
	exampleHint = `write an object with the new values, such as {"currency":"EUR"}`
)

// Parse reads a patch, which must be an object.
func Parse(text []byte) (*Patch, error) {
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil {
		return nil, fmt.Errorf("the patch is not valid JSON (%w): %s", err, exampleHint)
	}
	text = compact.Bytes()
	if text[0] != '{' || len(text) == len("{}") {
		return nil, errors.New("the patch names no field: " + exampleHint)
	}
	edits, err := parse(text, 1)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(text)
	return &Patch{hex.EncodeToString(sum[:8]), edits}, nil
}

func parse(object []byte, depth int) (edits []edit, err error) {
	if depth > maxDepth {
		return nil, fmt.Errorf("the patch has more than %d levels: remove some", maxDepth)
	}
	members, _ := split(object)
	seen := map[string]bool{}
	for _, m := range members {
		if seen[m.name] {
			return nil, fmt.Errorf("the patch has the field %.60q twice: remove one", m.name)
		}
		seen[m.name] = true
		e := edit{member: m}
		if m.value[0] == '{' {
			if e.children, err = parse(m.value, depth+1); err != nil {
				return nil, err
			}
		}
		edits = append(edits, e)
	}
	return edits, nil
}

// SetText returns a patch that sets one field to a string.
func SetText(name, text string) *Patch {
	object, _ := json.Marshal(map[string]string{name: text}) // strings are always valid
	p, _ := Parse(object)
	return p
}

var errNotObject = errors.New("the body is not a JSON object, so it cannot be patched: replay it without the patch")

// Apply returns the patched body and its changes. It does not change body.
func (p *Patch) Apply(body []byte) ([]byte, []Change, error) {
	object := bytes.TrimLeft(bytes.TrimPrefix(body, []byte("\ufeff")), whitespace)
	if !json.Valid(object) || object[0] != '{' || !utf8.Valid(object) {
		return nil, nil, errNotObject
	}
	merged, changes := merge(object, p.edits, nil)
	return slices.Concat(body[:len(body)-len(object)], merged), changes, nil
}

// merge applies edits to an object. If a name repeats, it edits every member with that name, because parsers disagree
// on which of them counts.
func merge(object []byte, edits []edit, path []string) (out []byte, changes []Change) {
	members, tail := split(object)
	for _, e := range edits {
		if !slices.ContainsFunc(members, func(m member) bool { return m.name == e.name }) {
			members = append(members, member{name: e.name, keyText: e.keyText})
		}
		for i := range members {
			if m := &members[i]; m.name == e.name {
				value, memberChanges := e.apply(m.value, append(slices.Clip(path), e.name))
				m.value, changes = value, append(changes, memberChanges...)
			}
		}
	}
	out = []byte{'{'}
	for _, m := range members {
		if m.value == nil {
			continue
		}
		if len(out) > 1 {
			out = append(append(out, m.spaceBeforeComma...), ',')
		}
		out = append(append(out, m.keyText...), m.value...)
	}
	return append(out, tail...), changes
}

// apply returns a member's new value. nil is an absent value.
func (e edit) apply(old []byte, path []string) ([]byte, []Change) {
	value := e.value
	switch {
	case string(value) == "null":
		value = nil
	case value[0] == '{' && old != nil && old[0] == '{':
		return merge(old, e.children, path)
	case value[0] == '{':
		value, _ = merge([]byte("{}"), e.children, nil)
	}
	if bytes.Equal(old, value) {
		return old, nil
	}
	return value, []Change{{path, string(old), string(value)}}
}

// member is one name and value of an object, as raw text. keyText is everything between the preceding comma or brace
// and the value: the quoted name, the colon and white space.
type member struct {
	name                             string
	spaceBeforeComma, keyText, value []byte
}

// split returns the members of a valid object, and the text after the last value.
func split(object []byte) (members []member, tail []byte) {
	d := json.NewDecoder(bytes.NewReader(object))
	_, _ = d.Token() // valid JSON gives no errors
	from := 1
	for d.More() {
		var value json.RawMessage
		name, _ := d.Token()
		_ = d.Decode(&value)
		to := int(d.InputOffset())
		m := member{keyText: object[from : to-len(value)], value: value}
		m.name, _ = name.(string)
		if len(members) > 0 {
			m.spaceBeforeComma, m.keyText, _ = bytes.Cut(m.keyText, []byte{','})
		}
		members, from = append(members, m), to
	}
	return members, object[from:]
}
