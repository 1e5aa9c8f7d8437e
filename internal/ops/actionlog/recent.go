package actionlog

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The limits of [Log.Recent]: actions, ids of each action, and bytes that one call reads.
const (
	maxRecentActions = 100
	maxRecentIDs     = 20
	maxRecentBytes   = 64 << 20
)

// Action is one run: an execution of a replay, move, import or purge. Its Line is the run's end line in the log, or the
// start line if the run has not ended. The runs of a batch are one action, with the sum of their results.
type Action struct {
	Line
	// Messages are its first messages, and Recorded counts all of them.
	Messages []Message `json:"messages"`
	Recorded int       `json:"recorded"`
	// Queues and Topics list those of a batch whose runs have started.
	Queues []string `json:"queues,omitempty"`
	Topics []string `json:"topics,omitempty"`

	runs batch
}

// Message is the result of one message.
type Message struct {
	ID     string `json:"id"`
	Result string `json:"result"`
}

// recentCache holds the actions that were parsed from the log file up to offset.
type recentCache struct {
	mu           sync.Mutex
	file         fs.FileInfo
	offset       int64
	actions      []Action
	skippedLines int
}

// Recent returns the latest actions of all processes, newest first. skippedLines counts the lines that are damaged or
// have another version. It reads only the lines that were appended since the last call.
func (l *Log) Recent() (actions []Action, skippedLines int, err error) {
	r := &l.recent
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.read(l.path); err != nil && !errors.Is(err, fs.ErrNotExist) { // a rotation may have moved the file
		return nil, 0, fmt.Errorf("cannot read the action log: %w", err)
	}
	skippedLines = r.skippedLines
	if r.file != nil && r.offset < r.file.Size() { // an unfinished last line
		skippedLines++
	}
	return slices.Clone(r.actions), skippedLines, nil
}

func (r *recentCache) read(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file: pass a file to --action-log to see its actions here", path)
	}
	file, err := os.Open(path) //nolint:gosec // the user names the file
	if err != nil {
		return err
	}
	defer file.Close()
	if !os.SameFile(info, r.file) || info.Size() < r.offset {
		r.offset, r.actions, r.skippedLines = 0, nil, 0
	}
	r.file = info
	startsMidLine := info.Size()-r.offset > maxRecentBytes
	r.offset = max(r.offset, info.Size()-maxRecentBytes)
	for lines := bufio.NewReader(io.NewSectionReader(file, r.offset, info.Size()-r.offset)); ; startsMidLine = false {
		text, err := lines.ReadBytes('\n')
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		} else if err != nil && !json.Valid(text) { // the rest may still be written
			return nil
		}
		r.offset += int64(len(text))
		if len(bytes.TrimSpace(text)) > 0 && !startsMidLine {
			r.add(text)
		}
	}
}

func (r *recentCache) add(text []byte) {
	var line Line
	text, err := topology.DecodeText(text)
	if err != nil || json.Unmarshal(text, &line) != nil || line.Version != version || line.Run == "" {
		r.skippedLines++
		return
	}
	i := slices.IndexFunc(r.actions, func(a Action) bool {
		isSameBatch := line.Batch != "" && a.Batch == line.Batch
		_, isRunning := a.runs.running[line.Run]
		return a.Run == line.Run || isSameBatch || isRunning
	})
	if i < 0 {
		action := Action{Line: line}
		// If the run's start line is in a part of the log that was not read, this may be a message line. Clear the
		// fields that describe only that message.
		action.ID, action.Result = "", ""
		action.OtherIDs = nil
		i, r.actions = 0, slices.Insert(r.actions[:min(len(r.actions), maxRecentActions-1)], 0, action)
	}
	switch a := &r.actions[i]; line.Event {
	case eventStart, eventEnd:
		if line.Batch == "" {
			a.Line = line
			return
		}
		a.runs.add(line)
		a.Line = a.runs.sum()
		a.Queues = appendNew(a.Queues, line.Queue)
		a.Topics = appendNew(a.Topics, line.Topic)
	case eventMessage:
		a.Recorded++
		if a.Recorded <= maxRecentIDs {
			a.Messages = append(a.Messages, Message{line.ID, line.Result})
		}
	}
}
