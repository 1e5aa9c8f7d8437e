package web

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// spool is a temporary file. It is unlinked at once if the system allows that, so that even a crash leaves nothing
// behind.
type spool struct {
	*os.File
	format      string
	size        int64
	needsRemove bool
	// downloads counts the running downloads, which keep the file after its job has released it.
	downloads atomic.Int32
}

// release is called once by the file's job, and once by each download. The last call deletes the file.
func (f *spool) release() {
	if f.downloads.Add(-1) >= 0 {
		return
	}
	_ = f.Close() // its content is no longer needed
	if f.needsRemove {
		_ = os.Remove(f.Name()) // the system clears its temporary directory eventually
	}
}

// export writes to a spool, and keeps it only if it has all previewed messages.
func export(
	ctx context.Context, topic ops.Topic, role topology.Role, o ops.PeekOptions, format string,
) (result, error) {
	write, err := ops.ExportAs(format)
	if err != nil {
		return result{}, err
	}
	temp, err := os.CreateTemp("", "redeliver-export-")
	if err != nil {
		return result{}, fmt.Errorf("%w: set TMPDIR to a writable directory", err)
	}
	file := &spool{File: temp, format: format, needsRemove: os.Remove(temp.Name()) != nil}
	report, err := write(ctx, topic, role, o, file)
	if err == nil && report.Matched < o.Limit {
		err = fmt.Errorf("only %s of the %s in the preview could be read: export again", ops.FormatCount(report.Matched),
			ops.MessageCount(o.Limit))
	}
	if err == nil {
		file.size, err = file.Seek(0, io.SeekCurrent)
	}
	r := result{Missed: report.Missed, Lost: report.Lost, Notes: report.Notes}
	if err != nil {
		file.release()
		return r, err
	}
	r.Count, r.file = report.Matched, file
	return r, nil
}

// download serves a complete export until the browser reports that it has saved the file. Its Content-Length makes the
// browser reject a transfer that breaks off.
func (s *Server) download(w http.ResponseWriter, r *http.Request) {
	export, apiErr := s.withResult(r, func(j *job) (jobView, *apiError) {
		if j.view.file == nil {
			return jobView{}, &apiError{http.StatusGone, "this job has no file that is still to be saved: export again"}
		}
		j.view.file.downloads.Add(1)
		return j.view, nil
	})
	if apiErr != nil {
		apiErr.write(w)
		return
	}
	defer export.file.release()

	w.Header().Set("Content-Type", "application/jsonl")
	if export.file.format == ops.FormatCSV {
		w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	}
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(export.file, 0, export.file.size))
}

// markSaved records that the browser has the whole file of an export.
func (s *Server) markSaved(r *http.Request) (jobView, *apiError) {
	return s.withResult(r, func(j *job) (jobView, *apiError) {
		j.removeFile()
		return j.view, nil
	})
}

// purgeExported purges the messages of a saved export, once.
func (s *Server) purgeExported(r *http.Request) (jobView, *apiError) {
	if !s.cfg.AllowWrites {
		return jobView{}, readOnlyError(actionPurge)
	}
	return s.withResult(r, func(j *job) (jobView, *apiError) {
		switch v := j.view; {
		case !v.isConfirmed || v.selection == nil:
			return jobView{}, &apiError{http.StatusGone, "this job has made no backup: export as JSON Lines first"}
		case v.file != nil:
			return jobView{}, &apiError{http.StatusGone, "the browser has not saved this export: export again"}
		}
		return s.startAction(j, actionPurge, confirmation{})
	})
}
