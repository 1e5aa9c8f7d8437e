package command

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// policyFlags holds the flags that define a retry policy if no manifest is given.
type policyFlags struct {
	strategy                                               string
	maxRetries                                             int
	delays                                                 []string
	delayMin, delayMax, holdFrom, giveUpAfter, exponential string
	jitter                                                 float64
}

func (a *app) scheduleCommand() *cobra.Command {
	var p policyFlags
	var handler string
	strategies := asStrings(topology.Strategies())
	cmd := &cobra.Command{
		Use: "plan-schedule [MANIFEST]", Short: "Show when each retry would happen",
		Long: `Plan-schedule lists the retries of a message that always fails. It takes the retry policy from a
manifest or from flags. For each retry it shows the earliest time, the time without jitter, and the
latest time.

Jitter shortens or lengthens delays in the consumer. Delays in the broker are fixed, except in split
hold queues. Use --handler to add the time that the handler takes.`,
		Example: `  redeliver plan-schedule orders.json
  redeliver plan-schedule --strategy in_place --max-retries 5 --delays 5s,30s,2m
  redeliver plan-schedule --exponential 1s,5m --max-retries 8 --handler 2s`,
		Args: manifestArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var m topology.Manifest
			var err error
			if len(args) == 1 {
				for _, name := range []string{"strategy", "max-retries", "delays", "exponential", "delay-min", "delay-max", "hold-from", "give-up-after", "jitter"} {
					if cmd.Flags().Changed(name) {
						return usagef("--%s cannot be combined with a manifest, which has its own retry policy: pass only one", name)
					}
				}
				m, err = a.manifest(cmd.Context(), args[0])
			} else {
				m, err = p.manifest()
			}
			if err != nil {
				return err
			}
			handlingTime, err := optionalDuration("handler", handler)
			if err != nil {
				return err
			}
			return a.printSchedule(m, ops.Schedule(m, handlingTime), handlingTime)
		},
	}
	f := cmd.Flags()
	f.StringVar(&p.strategy, "strategy", string(topology.InPlace), "retry strategy: "+strings.Join(strategies, ", "))
	f.IntVar(&p.maxRetries, "max-retries", topology.DefaultMaxRetries, "maximum number of retries")
	f.StringSliceVar(&p.delays, "delays", nil, "retry delays, shortest first; the last one repeats")
	f.StringVar(&p.exponential, "exponential", "",
		"shortest and longest delay of an exponential backoff that doubles, such as 1s,5m; replaces --delays")
	f.StringVar(&p.delayMin, "delay-min", "", "for broker_delayed: the first delay, and the increase for each further retry")
	f.StringVar(&p.delayMax, "delay-max", "", "for broker_delayed: the longest delay")
	f.StringVar(&p.holdFrom, "hold-from", "", "for hybrid: the shortest delay that uses a hold queue (default "+topology.FormatDuration(topology.DefaultHoldFrom)+")")
	f.StringVar(&p.giveUpAfter, "give-up-after", "", "stop retrying a message at this age")
	f.Float64Var(&p.jitter, "jitter", topology.DefaultJitter, "jitter factor for delays in the consumer")
	f.StringVar(&handler, "handler", "", "time that the handler takes per attempt")
	_ = cmd.RegisterFlagCompletionFunc("strategy", cobra.FixedCompletions(strategies, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func optionalDuration(flag, text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := topology.ParseDuration(text)
	if err != nil {
		return 0, usagef("--%s: %w", flag, err)
	}
	return d, nil
}

// manifest builds the manifest of a placeholder topic that has the flags' retry policy.
func (p *policyFlags) manifest() (topology.Manifest, error) {
	id := rmqtopology.Identity{Topic: "topic"}
	s := rmqtopology.Spec{
		Identity: id, DeadLetterQueue: id.DeadLetterQueueName(),
		Retry: topology.RetryPolicy{Strategy: topology.Strategy(p.strategy), MaxRetries: p.maxRetries, Jitter: p.jitter},
	}
	for _, d := range []struct {
		flag, text string
		to         *time.Duration
	}{
		{"delay-min", p.delayMin, &s.Retry.DelayMin},
		{"delay-max", p.delayMax, &s.Retry.DelayMax},
		{"hold-from", p.holdFrom, &s.Retry.HoldFrom},
		{"give-up-after", p.giveUpAfter, &s.Retry.GiveUpAfter},
	} {
		var err error
		if *d.to, err = optionalDuration(d.flag, d.text); err != nil {
			return topology.Manifest{}, err
		}
	}
	delays := make([]time.Duration, len(p.delays))
	for i, text := range p.delays {
		d, err := topology.ParseDuration(text)
		if err != nil {
			return topology.Manifest{}, usagef("--delays: %w", err)
		}
		delays[i] = d
	}
	if p.exponential != "" {
		if len(delays) > 0 {
			return topology.Manifest{}, usagef("--exponential and --delays cannot be combined: pass only one")
		}
		var err error
		if delays, err = exponentialDelays(p.maxRetries+1, p.exponential); err != nil {
			return topology.Manifest{}, err
		}
	}
	switch s.Retry.Strategy {
	case topology.DeadLetterLoop:
		s.Convention = topology.Custom
		s = s.WithExampleHolds(delays)
	case topology.Republish, topology.Hybrid:
		s = s.WithExampleHolds(delays)
	default:
		s.Retry.Delays = delays
	}
	m, err := s.Manifest()
	if err != nil {
		return m, fmt.Errorf("invalid retry policy: %w", err)
	}
	return m, nil
}

// exponentialDelays parses "SHORTEST,LONGEST", and returns the distinct delays of a backoff that doubles within those
// bounds.
func exponentialDelays(attempts int, text string) ([]time.Duration, error) {
	first, last, ok := strings.Cut(text, ",")
	if !ok {
		return nil, usagef("--exponential %q: write SHORTEST,LONGEST, such as 1s,5m", text)
	}
	shortest, firstErr := topology.ParseDuration(first)
	longest, lastErr := topology.ParseDuration(last)
	if err := cmp.Or(firstErr, lastErr); err != nil {
		return nil, usagef("--exponential: %w", err)
	}
	schedule, err := topology.Exponential(attempts, shortest, longest)
	if err != nil {
		return nil, usagef("--exponential: %w", err)
	}
	return topology.Tiers(schedule), nil
}

func (a *app) printSchedule(m topology.Manifest, retries []ops.Retry, handlingTime time.Duration) error {
	if a.json() {
		return a.printJSON(map[string]any{"strategy": m.Retry.Strategy, "max_retries": m.Retry.MaxRetries, "jitter": m.Retry.Jitter, "retries": retries})
	}
	a.printf("%s\n", ops.PolicyText(m))
	if len(retries) == 0 {
		a.printf("the first failure is final\n")
		return nil
	}
	t := table{
		head:       []string{"RETRY", "WAITS IN", "DELAY", "EARLIEST", "AT", "LATEST", ""},
		alignRight: map[int]bool{0: true, 2: true, 3: true, 4: true, 5: true},
	}
	for _, r := range retries {
		note := cell{}
		switch {
		case r.GivenUp:
			note = cell{"never: too old by then", red}
		case r.MayGiveUp:
			note = cell{"may be too old by then", yellow}
		}
		t.add(cell{text: strconv.Itoa(r.Number)}, cell{text: sanitize(r.Where)}, cell{text: formatDelay(r.Delay)},
			cell{text: formatDelay(r.Earliest)}, cell{text: formatDelay(r.At)}, cell{text: formatDelay(r.Latest)}, note)
	}
	a.printf("%s", t.render(a))
	actualRetries := retries
	if retries[len(retries)-1].GivenUp {
		actualRetries = retries[:len(retries)-1]
	}
	var last ops.Retry
	if len(actualRetries) > 0 {
		last = actualRetries[len(actualRetries)-1]
	}
	lastAttemptTime := topology.Duration(handlingTime)
	a.printf("a message that always fails is handled %d times, and fails permanently after at most %s "+
		"(%s without jitter)\n", len(actualRetries)+1, formatDelay(last.Latest+lastAttemptTime),
		formatDelay(last.At+lastAttemptTime))
	return nil
}

// formatDelay formats a delay, rounded to milliseconds.
func formatDelay(d topology.Duration) string {
	return topology.Duration(time.Duration(d).Round(time.Millisecond)).String()
}
