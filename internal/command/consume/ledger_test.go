package consume

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const ackedPrefix = "acked "

// TestLedgerApplication answers at random until it is killed. Its arguments are its address and the command's flags.
func TestLedgerApplication(t *testing.T) {
	if flag.NArg() == 0 {
		t.Skip("a child process of TestLedger, which make test-brokers runs")
	}
	answer := func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		echoes := flag.Arg(1) == "--require-request-id"
		if echoes {
			echoID(w, r)
		}
		time.Sleep(rand.N(2 * time.Millisecond))
		switch n := rand.N(1000); {
		case n < 2 || err != nil:
			panic(http.ErrAbortHandler)
		case n < 12 && echoes: // neither of these has done the work
			w.Header().Set(requestID, []string{"", "another"}[n%2])
		case n < 200:
			w.WriteHeader([]int{301, 400, 404, 429, 500, 503}[n%6])
		case n < 280:
			w.Header().Set("Redeliver-Outcome", []string{"retry", "defer", "reject", "park", "unknown"}[n%5])
		default:
			fmt.Println(ackedPrefix + string(body))
		}
	}
	server := &http.Server{Addr: flag.Arg(0), Handler: http.HandlerFunc(answer), ReadHeaderTimeout: patience}
	t.Fatal(server.ListenAndServe())
}

func TestLedger(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) { runLedger(t, on, "--require-request-id") })
}

func TestLedgerWithoutIDs(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) { runLedger(t, on) })
}

// runLedger kills the application and the command in turn, and then finds every id acked, dead-lettered or parked.
func runLedger(t *testing.T, on broker, flags ...string) {
	t.Helper()
	const perRound = 500
	rounds := testtier.Size(2, 10)
	// Kafka waits 45 seconds for a killed member.
	killsCommand := func(round int) bool {
		return !strings.HasSuffix(t.Name(), "kafka") || testtier.IsFull() && round%5 == 0
	}
	f := newFixture(t, on, spec{retries: 3, lease: 5 * time.Second})
	self, err := os.Executable()
	testkit.Must(t, err)
	var app *testproc.Process
	startApplication := func() {
		args := append([]string{"-test.run=^TestLedgerApplication$", "--", f.address}, flags...)
		app, err = testproc.Start(filepath.Join(f.dir, "app"), self, args...)
		testkit.Must(t, err)
	}
	acked := func() (ids []string) {
		log, err := os.ReadFile(filepath.Join(f.dir, "app"))
		testkit.Must(t, err)
		for line := range strings.Lines(string(log)) {
			if id, ok := strings.CutPrefix(line, ackedPrefix); ok {
				ids = append(ids, strings.TrimSpace(id))
			}
		}
		return ids
	}
	// amidWork publishes half a round, and returns when the application is working on it.
	published := 0
	amidWork := func() {
		before := len(acked())
		f.publish(numbers(published, published+perRound/2)...)
		published += perRound / 2
		f.until("the application acks", func() bool { return len(acked()) > before })
	}
	startApplication()
	t.Cleanup(func() { app.Stop(os.Kill) })
	f.start(flags...)
	kills, maxRepeats := 0, 0
	for round := range rounds {
		amidWork()
		app.Stop(os.Kill)
		maxRepeats += redeliver.DefaultWorkers // the kill can cut off the answer to each worker's request
		startApplication()
		amidWork()
		if killsCommand(round) {
			testkit.Must(t, f.cmd.Process.Kill())
			_ = f.cmd.Wait()
			kills++
			maxRepeats += published // the command may not have sent or committed any of its acks
		} else {
			f.stop()
		}
		f.start(flags...)
	}
	var ends []string
	distinct := func() []string { return slices.Compact(slices.Sorted(slices.Values(ends))) }
	f.until("every message has ended, and the queue is empty", func() bool {
		time.Sleep(200 * time.Millisecond)
		ends = slices.Concat(acked(), f.dead(), f.parked())
		return len(distinct()) >= published && f.left() == 0
	})
	testkit.ExpectDelivered(t, numbers(0, published), ends, maxRepeats)
	t.Logf("%d messages, %d kills of the application, %d of the command: %d dead letters, %d parked, %d duplicates",
		published, rounds, kills, len(f.dead()), len(f.parked()), len(ends)-published)
}
