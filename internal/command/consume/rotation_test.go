package consume

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// volume is a directory of secrets that changes like one that Kubernetes mounts.
type volume struct {
	t   *testing.T
	dir string
}

func (v volume) path(name string) string { return filepath.Join(v.dir, name) }

// write replaces a file by swapping a symbolic link, and returns its path.
func (v volume) write(name, text string) string {
	target := v.path(rand.Text())
	testkit.Must(v.t, os.WriteFile(target, []byte(text), 0o600))
	testkit.Must(v.t, os.Symlink(target, target+".link"))
	testkit.Must(v.t, os.Rename(target+".link", v.path(name)))
	return v.path(name)
}

// rotation is a topic whose secrets change. Its publisher takes them through the library's callbacks.
type rotation struct {
	topic
	flags string
	// revoke makes the broker accept only new secrets, and ends the logins that it has. renew writes the new secrets.
	revoke, renew func()
	// lifetime is set instead of revoke if the secrets expire. Each call of renew then writes a fresh one.
	lifetime time.Duration
	// countsReconnects says that the broker counts a closed connection against the messages that it has delivered.
	countsReconnects bool
	// countsTransit says the same only of the deliveries that are in transit.
	countsTransit bool
	// acked counts the acks that the broker has received. It is set if left omits unacked messages.
	acked func() int
	// repeats says that the interruption makes messages run again, without using up an attempt.
	repeats bool
	// cutsPublish says that revoke can cut off the reply to a publish that the broker has stored.
	cutsPublish bool
}

func TestSecretsRotateUnderTraffic(t *testing.T) {
	t.Parallel()
	for name, setup := range rotations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var r rotation
			f := newFixture(t, func(t *testing.T, s spec) topic {
				t.Helper()
				r = setup(t, volume{t, t.TempDir()}, s)
				return r.topic
			}, spec{retries: 3})
			f.rotate(r)
		})
	}
}

// rotate changes the secrets under a publisher, the sidecar, the exporter, the web page and a slow replay.
func (f *fixture) rotate(r rotation) {
	t := f.t
	shell := commandtest.New(t, "hunter2")
	shell.Dir = f.dir
	shell.SetEnv(f.env...)
	if r.lifetime > 0 {
		defer repeat(t, r.lifetime/5, r.renew)()
	}
	var rejects atomic.Bool
	rejects.Store(true)
	release := make(chan struct{})
	f.serve(func(w http.ResponseWriter, r request) {
		switch {
		case r.body == "slow":
			select {
			case <-release:
			case <-t.Context().Done():
			}
		case strings.HasPrefix(r.body, "dead") && rejects.Load():
			w.Header().Set("Redeliver-Outcome", "reject")
		}
	})
	f.start(append(strings.Fields(r.flags), "--timeout=5m", "--workers=8")...)
	exporter := shell.Listen("orders.json " + r.flags)
	page := commandtest.StartUI(t, shell.Command("ui orders.json --interval 200ms "+r.flags), os.Interrupt)
	name := topology.ManifestOf(f.manifest).Topic
	exporter.AwaitBacklog(name, 0, 0)

	var published atomic.Int64
	traffic := func() {
		id := fmt.Sprint(published.Load())
		if err := f.publisher.Publish(t.Context(), redeliver.Outgoing{ID: id, Body: []byte(id)}); err != nil {
			// A revoked secret fails calls until it is renewed. A secret that is renewed in time fails none.
			if r.lifetime > 0 {
				t.Errorf("publishing %s: %v", id, err)
			}
			return
		}
		published.Add(1)
	}
	flow := func() {
		least := published.Load() + 20
		f.until("messages flow", func() bool { return len(f.attempts(fmt.Sprint(least))) > 0 })
	}
	drainTo := func(left int) {
		f.until("the queue is drained", func() bool {
			return len(f.attempts(fmt.Sprint(published.Load()-1))) > 0 && f.left() == left
		})
	}
	const interval = 10 * time.Millisecond
	stopTraffic := repeat(t, interval, traffic)
	flow()
	holdsJob := r.lifetime > 0 || !r.countsReconnects
	if holdsJob {
		f.publish("slow")
		f.until("the slow job runs", func() bool { return len(f.attempts("slow")) > 0 })
	}
	replace := func() {
		r.revoke()
		time.Sleep(2 * time.Second) // the files lag behind the broker
		r.renew()
	}
	switch {
	case r.lifetime > 0:
		dead := make([]string, 2*r.lifetime/time.Second)
		for i := range dead {
			dead[i] = fmt.Sprint("dead", i)
		}
		f.publish(dead...)
		f.until("the dead letters are there", func() bool { return f.metric("dead_lettered_total") == len(dead) })
		rejects.Store(false)
		shell.Run("dlq replay orders.json --rate 1 "+r.flags, 0)
		for _, body := range dead {
			f.until(body+" is replayed", func() bool { return len(f.attempts(body)) >= 2 })
			f.wantAttempts(body, 1, 1)
		}
	case r.countsReconnects, r.countsTransit:
		stopTraffic()
		drainTo(len(f.attempts("slow")))
		if r.acked != nil {
			f.until("the broker has every ack", func() bool { return r.acked() >= int(published.Load()) })
		}
		replace()
		stopTraffic = repeat(t, interval, traffic)
	default:
		replace()
	}
	flow()
	close(release)
	stopTraffic()

	// The traffic's last call may have failed although its message has arrived.
	confirmed := published.Load()
	f.until("the last message is confirmed", func() bool { traffic(); return published.Load() > confirmed })
	drainTo(0)
	f.stop()

	if got := f.attempts("slow"); holdsJob && (slices.Max(got) > 1 || len(got) > 1 && !r.repeats) {
		t.Errorf("the slow job had the attempts %v", got)
	}
	f.wantFirstAttempts(numbers(0, int(published.Load())), r.maxRepeats(int(published.Load())))
	if r.lifetime > 0 && regexp.MustCompile("connection lost|no connection").MatchString(f.log()) {
		t.Error("the sidecar has lost a connection that it could have renewed")
	}
	t.Logf("%d messages were published and handled", published.Load())
	if t.Failed() {
		t.Log(tail(f.log()))
	}
	// The exporter and the page must see messages that have arrived after the rotation.
	for range 3 {
		shell.Run("publish orders.json --body late "+r.flags, 0)
	}
	exporter.Await("/backlog/"+name, `^200 {"backlog":[34],`) // an unconfirmed message may be among them
	address, token, _ := strings.Cut(page, "#token=")
	f.until("the page counts the messages", func() bool {
		_, body := getWith(t, address+"api/overview", "Authorization", "Bearer "+token)
		return regexp.MustCompile(`"last":{[^}]*"work":[34],`).MatchString(body)
	})
}

// maxRepeats returns how many of the published messages the rotation may deliver again.
func (r *rotation) maxRepeats(published int) int {
	switch {
	case r.repeats:
		// A consumer that loses its partitions runs its uncommitted messages again. No commit is certain before that.
		return published
	case r.cutsPublish:
		// The traffic has one message in flight, which the publisher resends.
		return 1
	default:
		return 0
	}
}

// wantFirstAttempts expects the application to have received the traffic, and no message of it to have spent a retry.
func (f *fixture) wantFirstAttempts(traffic []string, maxRepeats int) {
	f.t.Helper()
	var arrived []string
	for _, r := range f.seen() {
		if r.body == "slow" || strings.HasPrefix(r.body, "dead") {
			continue
		}

		arrived = append(arrived, r.body)
		if r.attempt != 1 {
			f.t.Errorf("message %s had the attempt %d", r.body, r.attempt)
		}
	}

	testkit.ExpectDelivered(f.t, traffic, arrived, maxRepeats)
}

// repeat calls do with pauses, until the test ends or stop is called.
func repeat(t *testing.T, pause time.Duration, do func()) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for sleep.For(ctx, pause) == nil {
			do()
		}
	})
	t.Cleanup(wg.Wait)
	return func() { cancel(); wg.Wait() }
}

func getWith(t *testing.T, url string, header ...string) (status int, body string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	testkit.Must(t, err)
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	response, err := http.DefaultClient.Do(r)
	testkit.Must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	testkit.Must(t, err)
	return response.StatusCode, string(text)
}

func TestSecretsForTheApplicationRotate(t *testing.T) {
	t.Parallel()
	newSecret := func() *string { return new(base64.StdEncoding.EncodeToString([]byte(rand.Text()))) }
	for flag, isValid := range map[string]func(r request, secret string) bool{
		"--header-file=Key=": func(r request, secret string) bool { return r.header.Get("Key") == secret },
		"--secret-file=": func(r request, secret string) bool {
			key, _ := base64.StdEncoding.DecodeString(secret)
			mac := hmac.New(sha256.New, key)
			mac.Write([]byte(r.header.Get("Webhook-Id") + "." + r.header.Get("Webhook-Timestamp") + "." + r.body))
			return r.header.Get("Webhook-Signature") == "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil))
		},
	} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			f, v := newFixture(t, onRedis, spec{retries: 1}), volume{t, t.TempDir()}
			var current atomic.Pointer[string]
			var accepted sync.Map
			var refusals, published atomic.Int64
			current.Store(newSecret())
			f.serve(func(w http.ResponseWriter, r request) {
				if !isValid(r, *current.Load()) {
					refusals.Add(1)
				} else if r.body != "poison" {
					accepted.Store(r.body, true)
					return
				}
				http.Error(w, "refused "+r.header.Get("Key"), http.StatusUnauthorized)
			})
			f.start(flag + v.write("secret", *current.Load()))
			stop := repeat(t, 10*time.Millisecond, func() { f.publish(fmt.Sprint(published.Add(1))) })
			flow := func() {
				id := fmt.Sprint(published.Load() + 10)
				f.until("messages flow", func() bool { _, ok := accepted.Load(id); return ok })
			}
			for _, isApplicationFirst := range []bool{true, false} {
				flow()
				next, least := newSecret(), refusals.Load()+20
				steps := []func(){func() { v.write("secret", *next) }, func() { current.Store(next) }}
				if isApplicationFirst {
					slices.Reverse(steps)
				}
				steps[0]()
				f.until("requests are refused", func() bool { return refusals.Load() > least })
				f.untilMetric("health_ratio", 1)
				steps[1]()
			}
			flow()
			f.untilMetric("health_ratio", 0)
			// A message that is refused among others that succeed has failed.
			f.publish("poison")
			f.untilDead("poison")
			stop()
			f.until("the queue is empty", func() bool { return f.left() == 0 })
			f.stop()
			for _, id := range numbers(1, int(published.Load())+1) {
				if _, ok := accepted.Load(id); !ok || slices.Max(f.attempts(id)) > 1 {
					t.Errorf("message %s: accepted %t, attempts %v", id, ok, f.attempts(id))
				}
			}
			if strings.Contains(f.log(), *current.Load()) {
				t.Error("the log has the new secret")
			}
		})
	}
}

func TestSecretsOfThePageRotate(t *testing.T) {
	t.Parallel()
	f, v := newFixture(t, onRedis, spec{}), volume{t, t.TempDir()}
	shell, _ := f.readOnlyShell()
	token, proxy := rand.Text(), rand.Text()
	commandtest.StartUI(t, shell.Command("ui orders.json --public-url https://ops.test --user-header X-User --listen "+
		f.monitor+" --link-token-file "+v.write("token", token)+
		" --proxy-secret-file "+v.write("proxy", proxy)), os.Interrupt)
	want := func(isAdmitted bool, token, proxy string) {
		t.Helper()
		for _, header := range [][]string{
			{"X-Redeliver-Token", token}, {"X-Redeliver-Token", "none", "X-User", "ada", "X-Redeliver-Proxy-Secret", proxy},
		} {
			status, body := getWith(t, "http://"+f.monitor+"/api/overview", header...)
			if (status == http.StatusOK) != isAdmitted {
				t.Errorf("%q: %d %s", header, status, body)
			}
		}
	}
	want(true, token, proxy)
	for _, unusable := range []string{"", "short", proxy} {
		v.write("token", unusable)
		want(true, token, proxy)
	}
	newToken, newProxy := rand.Text(), rand.Text()
	v.write("token", newToken)
	v.write("proxy", newProxy)
	want(false, token, proxy)
	want(true, newToken, newProxy)
}

func TestFlagsThatABrokerIgnoresAreNamed(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onSQS, spec{})
	shell, _ := f.readOnlyShell()
	shell.Run("status orders.json --token-file nowhere --insecure", 0, "no effect", "remove --token-file, --insecure")
	if out := shell.Run("status orders.json", 0); strings.Contains(out, "no effect") {
		t.Errorf("a warning without such flags:\n%s", out)
	}
}
