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
func Fold(list []topology.Finding) (groups []Group) {
	for _, sameCause := range GroupBy(WorstFirst(list), causeKey) {
		groups = append(groups, GroupBy(Effect(sameCause), effectKey))
	}
	return groups
}

func causeKey(f topology.Finding) string {
	key := anonymous(f, string(f.Rule), f.Cause, f.Fix)
	if f.Cause == "" { // the effect includes the cause
		key += effectKey(f)
	}
	return key
}

func effectKey(f topology.Finding) string {
	return anonymous(f, string(f.Severity), string(f.Loss), f.Effect)
}

// GroupBy groups the items that have the same key, in the order of each group's first item.
func GroupBy[S ~[]T, T any, K comparable](items S, keyOf func(T) K) (groups []S) {
	places := map[K]int{}
	for _, item := range items {
		key := keyOf(item)
		if _, isKnown := places[key]; !isKnown {
			places[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[places[key]] = append(groups[places[key]], item)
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
