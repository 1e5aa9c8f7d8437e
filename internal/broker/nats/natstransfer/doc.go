// Package natstransfer scans, moves and deletes the messages of a NATS stream. It knows neither Terraform nor consumers.
//
// [Move] reads by sequence, so a scan changes nothing and hides no message. It deletes a message only after the target
// stream has confirmed the copy. The copy's id is derived from the original's stream, sequence and timestamp, so a run
// that resumes within the target's duplicate window stores no message twice. [OpenRoute] checks that a target keeps the
// messages that it receives.
package natstransfer
