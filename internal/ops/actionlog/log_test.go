package actionlog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func newLog(t testing.TB, content string) *Log {
	t.Helper()
	path := filepath.Join(t.TempDir(), "log")
	testkit.Must(t, os.WriteFile(path, []byte(content), 0o600))
	l, err := Open(path)
	testkit.Must(t, err)
	return l
}

// topic purges 30 messages, and then returns err.
type topic struct {
	ops.Topic
	err error
}

func (f topic) Purge(_ context.Context, _ topology.Role, o ops.PurgeOptions) (ops.PurgeResult, error) {
	if o.Confirm != nil {
		if err := o.Confirm(ops.PurgeResult{}); err != nil {
			return ops.PurgeResult{}, err
		}
	}
	for range 30 {
		o.Observer("a\nb", transfer.Done)
	}
	return ops.PurgeResult{Messages: 30}, f.err
}

func TestWritersShareAFileThatIsTornAndRotated(t *testing.T) {
	t.Parallel()
	l := newLog(t, `{"version":2,"run":"x"}`+"\n"+`{"version":1,"ru`)
	if _, skipped, _ := l.Recent(); skipped != 2 {
		t.Errorf("%d lines were skipped", skipped)
	}
	purge := func(answer, failure error) {
		o := ops.PurgeOptions{Confirm: func(ops.PurgeResult) error { return answer }}
		_, _ = (&Log{path: l.path}).Topic(topic{err: failure}, Request{}).Purge(t.Context(), "", o) // the log says it
	}
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() { purge(nil, nil) })
	}
	all.Wait()
	purge(errors.New("declined"), nil)
	got, skipped, err := l.Recent()
	if len(got) != 4 || skipped != 2 || err != nil || got[3].Recorded != 30 || got[3].Result != "done" {
		t.Errorf("%+v, %d skipped, %v", got, skipped, err)
	}
	testkit.Must(t, os.Rename(l.path, l.path+".1"))
	purge(nil, errors.New("dial amqp://ops:hunter2@host"))
	if got, _, _ = l.Recent(); len(got) != 1 || got[0].Result != "stopped" || strings.Contains(got[0].Error, "hunter2") {
		t.Errorf("after the rotation: %+v", got)
	}
}

func TestAFailedWriteStopsTheRun(t *testing.T) {
	t.Parallel()
	ctx, r := newLog(t, "").newRun(t.Context(), Line{})
	testkit.Must(t, r.start())
	testkit.Must(t, r.file.Close())
	if r.observe("a", transfer.Done); ctx.Err() == nil || r.end(nil) == nil {
		t.Error("the run went on")
	}
}

func FuzzRecent(f *testing.F) {
	f.Add(`{"version":1,"run":"a","event":"message"}` + "\r\n" + `{"version":1,"run":"a","event":"end"}`)
	f.Fuzz(func(t *testing.T, content string) {
		_, _, err := newLog(t, content).Recent()
		testkit.Must(t, err)
	})
}

// shrunk is a topic that offers the user so many messages, and then purges 30.
type shrunk struct {
	topic
	offered int
}

func (s shrunk) Purge(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.PurgeResult, error) {
	if err := o.Confirm(ops.PurgeResult{Messages: s.offered}); err != nil {
		return ops.PurgeResult{}, err
	}
	o.Confirm = nil
	return s.topic.Purge(ctx, role, o)
}

func TestAPurgeOfFewerThanItsPromptIsPartial(t *testing.T) {
	t.Parallel()
	for offered, want := range map[int]string{30: "done", 31: "partial"} {
		l := newLog(t, "")
		o := ops.PurgeOptions{Confirm: func(ops.PurgeResult) error { return nil }}
		_, err := l.Topic(shrunk{offered: offered}, Request{}).Purge(t.Context(), "", o)
		testkit.Must(t, err)

		if got, _, _ := l.Recent(); got[0].Result != want || got[0].Confirmed != offered {
			t.Errorf("30 of %d: %+v", offered, got[0].Line)
		}
	}
}

func TestTheRunsOfABatchMayOverlap(t *testing.T) {
	t.Parallel()
	const (
		start   = `{"version":1,"run":%q,"event":"start","batch":"x","queue":%[1]q,"confirmed":1%s}` + "\n"
		message = `{"version":1,"run":%q,"event":"message","result":"done"}` + "\n"
		end     = `{"version":1,"run":%q,"event":"end","batch":"x","queue":%[1]q,"confirmed":1%s,` +
			`"result":"done","counts":{"done":1}}` + "\n"
	)
	for preview, want := range map[string]string{
		"":                                     "done, 2 of 2, 2 recorded", // as an older release wrote it
		`,"preview":{"selected":2,"queues":2}`: "done, 2 of 2, 2 recorded",
		`,"preview":{"selected":5,"queues":3}`: "partial, 2 of 5, 2 recorded",
		`,"preview":{"selected":2,"left":1}`:   "partial, 2 of 2, 2 recorded",
	} {
		content := fmt.Sprintf(start, "a", preview) + fmt.Sprintf(start, "b", preview) +
			fmt.Sprintf(message, "a") + fmt.Sprintf(message, "b") + fmt.Sprintf(end, "b", preview)
		if got, _, _ := newLog(t, content).Recent(); len(got) != 1 || got[0].Result != "" {
			t.Errorf("while a run goes on: %+v", got)
		}

		got, _, _ := newLog(t, content+fmt.Sprintf(end, "a", preview)).Recent()
		a := got[0]
		if text := fmt.Sprintf("%s, %d of %d, %d recorded", a.Result, a.Counts.Done, a.Confirmed, a.Recorded); text != want {
			t.Errorf("%s: %s, want %s", preview, text, want)
		}
	}
}
