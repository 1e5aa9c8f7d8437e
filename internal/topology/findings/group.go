package findings

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Effect has the findings that say the same about different subjects. It is never empty.
type Effect []topology.Finding

// Group has the effects of one cause, the worst first. It is never empty.
type Group []Effect

// Fold groups findings by their cause and fix, and then by their effect. The worst group comes first. Findings of equal
// rank keep their order.
func Fold(list []topology.Finding) []Group {
	type place struct{ group, effect int }
	var groups []Group
	byCause, byEffect := map[string]int{}, map[string]place{}

	for _, f := range WorstFirst(list) {
		cause := anonymous(f, string(f.Rule), f.Cause, f.Fix)
		effect := cause + anonymous(f, string(f.Severity), string(f.Loss), f.Effect)
		if f.Cause == "" {
			cause = effect
		}

		if at, isKnown := byEffect[effect]; isKnown {
			groups[at.group][at.effect] = append(groups[at.group][at.effect], f)
			continue
		}

		group, isKnown := byCause[cause]
		if !isKnown {
			group = len(groups)
			groups = append(groups, nil)
			byCause[cause] = group
		}
		byEffect[effect] = place{group, len(groups[group])}
		groups[group] = append(groups[group], Effect{f})
	}
	return groups
}

// WorstFirst returns the findings in the order of a report. Findings of equal rank keep their order.
func WorstFirst(list []topology.Finding) []topology.Finding {
	return slices.SortedStableFunc(slices.Values(list), byRank)
}

func byRank(a, b topology.Finding) int { return cmp.Compare(rank(a), rank(b)) }

// rank is lowest for the worst finding. A note on a limit that its owner chose is no loss to act on.
func rank(f topology.Finding) int {
	switch {
	case f.Severity == topology.SeverityNote:
		return 4
	case f.Loss == topology.LossCertain:
		return 0
	case f.Loss == topology.LossPossible:
		return 1
	case f.Severity == topology.SeverityError:
		return 2
	}
	return 3
}

// anonymous joins texts, without the quoted names of the finding's subjects. Commands have them in single quotes.
func anonymous(f topology.Finding, texts ...string) string {
	text := strings.Join(texts, "\n") + "\n"
	for _, name := range append([]string{f.Object, f.Topic, f.Scope}, f.Related...) {
		if name != "" {
			text = strings.ReplaceAll(text, strconv.Quote(name), "NAME")
			text = strings.ReplaceAll(text, "'"+name+"'", "NAME")
		}
	}
	return text
}
