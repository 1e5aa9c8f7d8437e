package rmqtopology

import (
	"bytes"
	"encoding/json"
	"slices"
)

// HeaderQueueyAttempt marks a job of the queuey library. It repeats the attempt number, which queuey reads only
// from the body.
const HeaderQueueyAttempt = "x-attempt"

// RestartQueueyJob returns a copy of a job's JSON body with the field "attempt" reset to 1. All other bytes stay the
// same. It reports false if the body is not the queuey job with this id.
func RestartQueueyJob(id string, body []byte) ([]byte, bool) {
	var envelope struct {
		ID      string `json:"job_id"`
		Type    string `json:"job_type"`
		Attempt uint32 `json:"attempt"`
	}
	if id == "" || json.Unmarshal(body, &envelope) != nil || envelope.ID != id || envelope.Type == "" {
		return nil, false
	}
	fields := json.NewDecoder(bytes.NewReader(body))
	_, err := fields.Token() // the opening brace
	for err == nil && fields.More() {
		var value json.RawMessage
		name, _ := fields.Token() // Decode returns the error too.
		if err = fields.Decode(&value); err == nil && name == "attempt" {
			end := int(fields.InputOffset())
			return slices.Concat(body[:end-len(value)], []byte("1"), body[end:]), true
		}
	}
	return nil, false
}
