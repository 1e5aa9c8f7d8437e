package command

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// These limits bound the input of "publish", which validates the whole input before it sends a message.
const (
	maxPublishSize  = 128 << 20
	maxPublishLines = 100_000
)

// inputBody is the body of a message to publish. Its line is 0 unless it comes from JSON Lines.
type inputBody struct {
	data []byte
	line int
}

// bodies reads --body, --body-file or --jsonl.
func (a *app) bodies(cmd *cobra.Command) ([]inputBody, error) {
	setFlags := slices.DeleteFunc([]string{"body", "body-file", "jsonl"}, func(f string) bool {
		return !cmd.Flags().Changed(f)
	})
	if len(setFlags) != 1 {
		return nil, usagef("pass exactly one of --body TEXT, --body-file FILE and --jsonl FILE; - is standard input")
	}
	flag, value := setFlags[0], a.flag(setFlags[0])
	switch {
	case flag == "body":
		return []inputBody{{data: []byte(value)}}, nil
	case value == "-" && a.hasReadStdin:
		return nil, usagef("standard input (-) has the manifest, and can be read only once: pass a file to --%s", flag)
	}
	raw, err := readInput(cmd.Context(), a.std.In, value, atMost(maxPublishSize))
	bodies := []inputBody{{data: raw}}
	if err == nil && flag == "jsonl" {
		bodies, err = jsonLines(raw)
	}
	if flag == "jsonl" && len(bodies) > 0 && isExportedMessage(bodies[0].data) {
		a.logf("Warning: %s is an export, and --jsonl sends its envelopes as bodies. To send its messages instead, run "+
			"redeliver dlq import %s %s --replay", sanitize(fileName(value)),
			sanitize(ops.ShellQuote(cmd.Flags().Arg(0))), sanitize(ops.ShellQuote(value)))
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", fileName(value), err)
	}
	return bodies, nil
}

// isExportedMessage reports whether a line can be imported, and says where a known broker stored the message.
func isExportedMessage(line []byte) (isExported bool) {
	err := jsonl.Read(bytes.NewReader(line), func(_ int, r *jsonl.Record) error {
		isExported = slices.ContainsFunc(
			[]string{"exchange", "routing_key", "MessageId", "stream", "offset"},
			func(name string) bool { return r.Properties[name] != "" })
		_, err := brokers.All.Find(r.Broker)
		return err
	})
	return err == nil && isExported
}

// jsonLines returns the lines as they were written, without the space around them.
func jsonLines(raw []byte) (bodies []inputBody, _ error) {
	text, err := topology.DecodeText(raw)
	if err != nil {
		return nil, err
	}
	lineEnding, lineNumber := "\n", 0
	if !bytes.Contains(text, []byte(lineEnding)) {
		lineEnding = "\r"
	}
	for line := range bytes.SplitSeq(text, []byte(lineEnding)) {
		lineNumber++
		line = bytes.Trim(line, " \t\r")
		if len(line) == 0 {
			continue
		}
		if err := json.Unmarshal(line, new(json.RawMessage)); err != nil {
			return nil, fmt.Errorf("line %d is not JSON (%w): put each body on one line, as `jq -c '.[]'` does "+
				"for an array, or send the file as one message with --body-file", lineNumber, err)
		}
		bodies = append(bodies, inputBody{line, lineNumber})
		if len(bodies) > maxPublishLines {
			return nil, fmt.Errorf("it has more than %d messages: split it", maxPublishLines)
		}
	}
	if len(bodies) == 0 {
		return nil, errors.New("it has no messages: put one JSON body on each line")
	}
	return bodies, nil
}
