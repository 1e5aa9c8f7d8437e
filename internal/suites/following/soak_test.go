package following

import (
	"crypto/rand"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const (
	// minRounds gives each quarter of a soak two measurements.
	minRounds = 8
	// These limit the growth from the second quarter of a soak to its last quarter.
	maxGoroutineGrowth, maxHeapGrowthKiB = 10, 2048
)

// TestSoak repeats a service's ordinary life in rounds; see "make soak". The first replica and the publisher run
// throughout. Nothing is parallel, because the test measures its process.
func TestSoak(t *testing.T) {
	if os.Getenv("REDELIVER_SOAK_TIME") == "" {
		t.Skip("run make soak")
	}
	length, err := time.ParseDuration(os.Getenv("REDELIVER_SOAK_TIME"))
	rate, _ := strconv.Atoi(os.Getenv("REDELIVER_SOAK_RATE"))
	if err != nil || rate < 1 {
		t.Fatal("TIME must be a duration such as 5m, and RATE a number of messages per second")
	}
	for broker, on := range map[string]func(*service) library{
		"rabbitmq": onRabbitMQ, "nats": onNATS, "redis": onRedis, "kafka": onKafka,
	} {
		t.Run(broker, func(t *testing.T) {
			s := &service{Workspace: tftest.New(t), t: t, broker: broker, name: rand.Text(), ledger: map[string]entry{}}
			s.UseProviderBinary()
			s.library = on(s)
			s.soak(length, time.Second/time.Duration(rate))
		})
	}
}

func (s *service) soak(length, pause time.Duration) {
	random, policy := testtier.Rand(s.t), retry("1s", 5)
	apply := func(more string) { s.apply(policy + more); s.deliver() }
	apply("")
	s.start()
	steps := []func(){
		s.deploy,
		func() { apply("paused = true"); time.Sleep(2 * time.Second); apply("") },
		func() { policy = retry([]string{"1s", "2s"}[random.IntN(2)], 5+random.IntN(4)); apply("") },
	}
	var goroutines, heapKiB []int
	for end := time.Now().Add(length); !s.t.Failed() && (time.Now().Before(end) || len(heapKiB) < minRounds); {
		func() {
			defer s.traffic(pause)()
			for _, i := range random.Perm(len(steps)) {
				steps[i]()
				time.Sleep(2 * time.Second)
			}
		}()
		s.settle()
		goroutines, heapKiB = append(goroutines, runtime.NumGoroutine()), append(heapKiB, liveHeapKiB())
	}
	s.audit()
	s.t.Logf("%d rounds, each with a deploy, a pause and an edit", len(heapKiB))
	if s.t.Failed() {
		return
	}
	s.judgeGrowth("goroutine", "goroutines", goroutines, maxGoroutineGrowth)
	s.judgeGrowth("heap", "KiB of heap", heapKiB, maxHeapGrowthKiB)
}

// deploy replaces the second replica, as a rolling update does.
func (s *service) deploy() {
	stopOld := s.stopNewest
	s.addReplica()
	stopOld()
	s.replicas = slices.Delete(s.replicas, 1, 2)
}

func liveHeapKiB() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // this one empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc >> 10)
}

// judgeGrowth compares the lowest measurements of two quarters, because a leak raises the minimum and passing work does
// not. The first quarter warms up.
func (s *service) judgeGrowth(profile, unit string, measured []int, limit int) {
	quarter := len(measured) / 4
	early, late := slices.Min(measured[quarter:2*quarter]), slices.Min(measured[len(measured)-quarter:])
	s.t.Logf("%s: %d early, %d late, of %v", unit, early, late, measured)
	if late-early > limit {
		var stacks strings.Builder
		_ = pprof.Lookup(profile).WriteTo(&stacks, 1)
		s.t.Errorf("%d more %s, and the limit is %d:\n%.8000s", late-early, unit, limit, stacks.String())
	}
}
