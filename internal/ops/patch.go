package ops

import (
	"errors"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/mergepatch"
)

// patcher returns the function that patches a stored message, or nil without a patch. An unchanged message is not
// marked as edited.
func (q openQueue[M]) patcher(o MoveOptions) func(M) (M, error) {
	if o.Patch == nil {
		return nil
	}
	return func(stored M) (M, error) {
		msg := q.Message(q.source, stored)
		body, changes, err := patchBody(o.Patch, msg.Body)
		if err == nil && o.Patched != nil {
			o.Patched(msg.ID, changes)
		}
		if err != nil || len(changes) == 0 {
			return stored, err
		}
		return q.WithBody(q.source, stored, body, o.Patch.Digest), nil
	}
}

// patchBody patches the payload that a filter sees: inside gzip, an SNS envelope or the Schema Registry's framing.
func patchBody(p *mergepatch.Patch, body []byte) ([]byte, []mergepatch.Change, error) {
	return patchInsideGzip(body, func(content []byte) ([]byte, []mergepatch.Change, error) {
		if payload, isFramed := CutRegistryHeader(content); isFramed {
			patched, changes, err := p.Apply(payload)
			return slices.Concat(content[:len(content)-len(payload)], patched), changes, err
		}
		decoded, _ := decodeJSON(content) // Apply reports a body that is not JSON
		message, isEnvelope := snsMessage(decoded)
		if !isEnvelope {
			return p.Apply(content)
		}
		inner, changes, err := patchInsideGzip([]byte(message), p.Apply)
		if err == nil {
			content, _, err = mergepatch.SetText("Message", string(inner)).Apply(content)
		}
		return content, changes, err
	})
}

type applyFunc func(body []byte) ([]byte, []mergepatch.Change, error)

// patchInsideGzip applies a patch to a body, or to its content if it is compressed.
func patchInsideGzip(body []byte, apply applyFunc) ([]byte, []mergepatch.Change, error) {
	d := DecodeGzip(body)
	if d == nil {
		return apply(body)
	}
	if d.Truncated {
		return nil, nil, errors.New("the gzip body has more than 1 MiB of content: export, edit and import the message")
	}
	content, changes, err := apply(d.Body)
	return d.encode(content), changes, err
}

// PatchView is the JSON preview of a patch's changes.
type PatchView struct {
	// Changed and Unchanged count messages. Examples are the first changed messages.
	Changed   int            `json:"changed"`
	Unchanged int            `json:"unchanged"`
	Examples  []PatchExample `json:"examples,omitempty"`
}

// PatchExample has the changes of one message.
type PatchExample struct {
	ID      string              `json:"id"`
	Changes []mergepatch.Change `json:"changes"`
}

const maxPatchExamples = 10

// Add counts a message.
func (v *PatchView) Add(id string, changes []mergepatch.Change) {
	if len(changes) == 0 {
		v.Unchanged++
		return
	}
	v.Changed++
	if v.Changed <= maxPatchExamples {
		v.Examples = append(v.Examples, PatchExample{id, changes})
	}
}
