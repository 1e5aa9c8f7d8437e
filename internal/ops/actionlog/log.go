// Package actionlog records who replayed, moved, imported or purged which messages, as JSON Lines without bodies. It
// also records who paused or resumed a topic.
//
//	log.go     the format and the file
//	run.go     the recorded operations
//	pause.go   the runs of a pause or a resume
//	preview.go what the scan before an action has selected and missed
//	batch.go   the runs of a replay of all topics, as one action
//	recent.go  the latest actions, for the web page
package actionlog

import (
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
)

// version changes only if a key changes its meaning.
const version = 1

// The events of a run.
const (
	eventStart   = "start"
	eventMessage = "message"
	eventEnd     = "end"
)

// The results of a run.
const (
	resultDone    = "done"
	resultPartial = "partial"
	resultStopped = "stopped"
)

// Line is one line of the log. A run is one execution of an action. It has a start line, a line for each message, and
// an end line.
type Line struct {
	Version int       `json:"version"`
	Time    time.Time `json:"time"`
	Run     string    `json:"run"`
	Event   string    `json:"event"`
	Action  string    `json:"action"`
	Request
	Target     string   `json:"target,omitempty"`
	Exchange   string   `json:"exchange,omitempty"`
	RoutingKey string   `json:"routing_key,omitempty"`
	Patch      string   `json:"patch,omitempty"`
	ID         string   `json:"id,omitempty"`
	OtherIDs   []string `json:"other_ids,omitempty"`
	// Groups has the errors of the selected groups by their ids, as far as the run has seen their messages.
	Groups map[string]string `json:"groups,omitempty"`
	// Errors has the errors of the first messages, if the user chose them by their ids, keys or groups.
	Errors []string `json:"errors,omitempty"`
	// Instances and MissedInstances are the addresses that a pause or a resume has changed and missed.
	Instances       []string `json:"instances,omitempty"`
	MissedInstances []string `json:"missed_instances,omitempty"`
	// Result is a message's [transfer.Result]. In an end line it is done, partial or stopped.
	Result string  `json:"result,omitempty"`
	Counts *Counts `json:"counts,omitempty"`
	Error  string  `json:"error,omitempty"`
	// CancelledBy is the user who cancelled the run on the web page, if known.
	CancelledBy string `json:"cancelled_by,omitempty"`
}

// Request identifies the user who asks for an action, and the selected messages.
type Request struct {
	// User is "" if the web page does not know its user. Via is "command" or "page".
	User   string `json:"user"`
	Via    string `json:"via,omitempty"`
	Broker string `json:"broker,omitempty"`
	Scope  string `json:"scope,omitempty"`
	Topic  string `json:"topic,omitempty"`
	Queue  string `json:"queue"`
	// Options are the filters and options, by the names of the command's flags.
	Options map[string][]string `json:"options,omitempty"`
	// Confirmed is how many messages the user confirmed, or 0 without a preview. A run that does fewer is partial.
	Confirmed int `json:"confirmed,omitempty"`
	// Batch is the same for the runs of one replay of all topics.
	Batch string `json:"batch,omitempty"`
	// Preview is set for an action of the page, and for a replay of all topics.
	Preview *Preview `json:"preview,omitempty"`
}

// Counts sums up a run. The fields correspond to the counts of [transfer.Report].
type Counts struct {
	Done        int `json:"done"`
	Failed      int `json:"failed"`
	Unconfirmed int `json:"unconfirmed"`
	Missed      int `json:"missed"`
	Lost        int `json:"lost"`
}

func countsOf(r transfer.Report) Counts {
	return Counts{r.Moved, r.Failed, r.Doubtful, r.Missed, r.Lost}
}

// Log is a log file, which several processes may share. Each run opens it anew, so it can be rotated. A nil Log
// records nothing.
type Log struct {
	path   string
	recent recentCache
}

// Open creates the file if it is missing, and checks that it is writable.
func Open(path string) (*Log, error) {
	l := &Log{path: path}
	file, err := l.open()
	if err != nil {
		return nil, wrapWriteError(err)
	}
	return l, file.Close()
}

// open opens the file for appending. It does not wait for the reader of a named pipe.
func (l *Log) open() (*os.File, error) {
	return os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o600)
}

func wrapWriteError(err error) error {
	return fmt.Errorf("cannot write the action log: %w; check its directory, its permissions and the free space", err)
}

// hasPartialLastLine reports whether the last line lacks its newline, as after a full disk.
func (l *Log) hasPartialLastLine(size int64) bool {
	file, err := os.Open(l.path)
	if err != nil {
		return false
	}
	defer file.Close()
	var last [1]byte
	_, err = file.ReadAt(last[:], size-1)
	return err == nil && last[0] != '\n'
}
