package commandtest

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Exporter is a running "redeliver status --listen".
type Exporter struct {
	Cmd     *exec.Cmd
	Address string
	shell   *Shell
	logPath string
}

// Listen starts an exporter, and adds args to its command line.
func (f *Shell) Listen(args string) *Exporter {
	f.T.Helper()
	return f.ListenWith(f.Command("status " + args))
}

// ListenWith starts a status command as an exporter.
func (f *Shell) ListenWith(cmd *exec.Cmd) *Exporter {
	f.T.Helper()
	ports, err := testproc.Ports(1)
	f.Must(err)
	log, err := os.CreateTemp(f.Dir, "exporter")
	f.Must(err)
	defer log.Close()
	e := &Exporter{Cmd: cmd, Address: fmt.Sprint("127.0.0.1:", ports[0]), shell: f, logPath: log.Name()}
	e.Cmd.Args = append(e.Cmd.Args, "--interval=500ms", "--listen", e.Address)
	e.Cmd.Stderr = log
	f.Must(e.Cmd.Start())
	f.T.Cleanup(func() { _ = e.Cmd.Wait() }) // the test's context kills it
	return e
}

// Get returns a status code, a space and the body, or else the error.
func (f *Shell) Get(url string) string {
	r, err := http.NewRequestWithContext(f.T.Context(), http.MethodGet, url, nil)
	f.Must(err)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s", response.StatusCode, body)
}

// Await waits until [Shell.Get] of a path has matched each pattern in turn, and returns the last response.
func (e *Exporter) Await(path string, patterns ...string) (response string) {
	f := e.shell
	f.T.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for _, pattern := range patterns {
		for want := regexp.MustCompile("(?m)" + pattern); !want.MatchString(response); {
			if time.Now().After(deadline) {
				log, _ := os.ReadFile(e.logPath)
				f.T.Fatalf("%s does not match %s:\n%s\n%s", path, pattern, response, log[max(0, len(log)-2000):])
			}
			f.Must(sleep.For(f.T.Context(), 100*time.Millisecond))
			response = f.Get("http://" + e.Address + path)
		}
	}
	return response
}

// AwaitBacklog waits until the exporter's /backlog endpoint reports these message counts for a topic. The parameter due
// is compared with the JSON field "backlog".
func (e *Exporter) AwaitBacklog(topic string, due, unsettled int) {
	e.shell.T.Helper()
	e.Await("/backlog/"+topic, fmt.Sprintf(`^200 {"backlog":%d,"unsettled":%d,`, due, unsettled))
}
