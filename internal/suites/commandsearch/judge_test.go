package commandsearch

import "slices"

// wanted is how many dead letters the command applies to.
func (r *run) wanted() (n int) {
	for _, l := range r.stored {
		if r.selects(l) {
			n++
		}
	}
	if r.Limit > 0 {
		return min(n, r.Limit)
	}
	return n
}

// judgeCounts checks O2 on the report alone.
func (r *run) judgeCounts(got result) {
	done := got.Moved + got.Purged + got.Matched + len(got.Messages)
	if r.moves() {
		done = got.Moved
	}
	if got.code == 0 && (!got.reported || done != r.wanted()) {
		r.t.Errorf("O2: exit code 0 after %d of %d messages", done, r.wanted())
	}
	if r.IDs && got.code == 0 && !slices.Contains(got.NotFound, "unknown") {
		r.t.Errorf("O7: the ids that were not found are %q", got.NotFound)
	}
	if !r.moves() || r.DryRun || got.Left == nil {
		return
	}
	// Late arrivals may or may not be counted yet, and an unconfirmed message may or may not be left.
	if left := *got.Left; left > got.Found-got.Moved+len(r.late) || left < got.Found-got.Moved-got.Doubtful {
		r.t.Errorf("O2: %d found, %d moved and %d left", got.Found, got.Moved, left)
	}
}

// judgeQueues compares the reports with the queues.
func (r *run) judgeQueues(results []result) {
	places := map[string][]string{}
	for _, topic := range []string{deadLetters, orders, mails, review} {
		for _, body := range r.bodies(topic) {
			places[body] = append(places[body], topic)
		}
	}
	var total result
	for _, got := range results {
		total.Purged, total.Lost, total.Doubtful = total.Purged+got.Purged, total.Lost+got.Lost, total.Doubtful+got.Doubtful
		if !r.DryRun {
			total.Moved += got.Moved
		}
	}
	changes := r.Command == "purge" || r.moves() && !r.DryRun
	var gone, moved, twice int
	for _, l := range slices.Concat(r.stored, r.late) {
		at := places[l.body()]
		if !changes || !r.selects(l) || slices.Contains(r.late, l) {
			if !slices.Equal(at, []string{deadLetters}) {
				r.t.Errorf("O1, O3: %s was to stay, and is in %q", l.ID, at)
			}
			continue
		}
		twice += max(0, len(at)-1)
		switch {
		case len(at) == 0:
			gone++
		case slices.ContainsFunc(at, func(topic string) bool { return topic != deadLetters && topic != r.target(l) }):
			r.t.Errorf("O1: %s belongs in %s, and is in %q", l.ID, r.target(l), at)
		case !slices.Contains(at, deadLetters):
			moved++
		}
	}
	if gone != total.Purged+total.Lost {
		r.t.Errorf("O3: %d messages are gone; the reports have %d purged and %d lost", gone, total.Purged, total.Lost)
	}
	if arrived := total.Moved - total.Lost; moved < arrived || moved > arrived+total.Doubtful || twice > total.Doubtful {
		r.t.Errorf("O2: %d messages have moved and %d exist twice; the reports have %d moved and %d unconfirmed",
			moved, twice, total.Moved, total.Doubtful)
	}
	if last := results[len(results)-1]; last.code == 0 && changes && (moved+total.Purged != r.wanted() || last.Lost > 0) {
		r.t.Errorf("O2: exit code 0, and %d of %d messages are done", moved+total.Purged, r.wanted())
	}
}
