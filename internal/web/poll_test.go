package web

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestTabsShareOnePollerThatIdlesAndNeverPeeks(t *testing.T) {
	withPage(t, 2, Config{}, func(t *testing.T, p *page) {
		time.Sleep(time.Hour)
		for range 60 {
			for range 10 { // tabs
				p.overview()
				p.topic(0)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(time.Hour)
		got := [...]int{p.polls, p.discoveries, p.audits, p.verifies, p.scans}
		if want := [...]int{12, 1, 1, 2, 0}; got != want {
			t.Errorf("polls, discoveries, audits, drift checks and scans in a minute: %v, want %v", got, want)
		}
	})
}

func TestThousandTopics(t *testing.T) {
	withPage(t, 1000, Config{}, func(t *testing.T, p *page) {
		p.add("rejected", "a")
		if v := p.overview(); !v.At.IsZero() {
			t.Error("the first answer waited for the broker")
		}
		v := p.overview()
		if len(v.Topics) != 1000 || v.Topics[0].Name != "topic-0999" || len(v.Topics[0].Problems) != 1 ||
			p.polls != 1 || p.audits != 1 {
			t.Errorf("%d topics after %d polls; the first is %+v", len(v.Topics), p.polls, v.Topics[0])
		}
	})
}

func TestBrokerDownKeepsTheLastNumbers(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		for _, down := range []error{nil, errors.New("GET http://ops:hunter2@broker/api: refused"), nil} {
			p.down = down
			time.Sleep(5 * time.Second)
			p.overview()
			if v := p.overview(); len(v.Topics) != 1 || (v.Error == "") != (down == nil) || strings.Contains(v.Error, "hunter2") {
				t.Errorf("with error %v: %+v", down, v)
			}
		}
	})
}

func TestTopicHasBoundedHistoryAndItsOwnFindings(t *testing.T) {
	withPage(t, 2, Config{}, func(t *testing.T, p *page) {
		p.manifests[0].Discovery = &topology.Discovery{}
		p.manifests[1].Discovery = &topology.Discovery{}
		p.overview()
		for range 20 {
			time.Sleep(time.Minute)
			p.overview()
			p.topic(1)
		}
		v := p.topic(1).Topic
		if len(v.History) != 16 || len(v.Audit.Value.Findings) != 1 || !v.Discovered || p.verifies > 0 {
			t.Errorf("%d samples, %d drift checks: %+v", len(v.History), p.verifies, v)
		}
	})
}

func TestSlowFailuresArePaced(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.down, p.slow = errors.New("timeout"), 30*time.Second
		for range 110 {
			p.overview()
			time.Sleep(time.Second)
		}
		if p.overview(); p.polls != 2 {
			t.Errorf("%d polls", p.polls)
		}
		time.Sleep(time.Minute)
	})
}

func TestFailedRediscoveryKeepsStatusesComing(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.overview()
		p.lost = errors.New("denied")
		for _, pause := range []time.Duration{slowPollInterval, 5 * time.Second} {
			time.Sleep(pause)
			p.overview()
		}
		if v := p.overview(); v.Error != "" || len(v.Topics) != 1 || len(v.Notes) != 1 || p.polls != 3 || p.discoveries != 2 {
			t.Errorf("after %d polls and %d discoveries: %+v", p.polls, p.discoveries, v)
		}
	})
}
