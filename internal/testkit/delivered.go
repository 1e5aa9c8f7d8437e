package testkit

import "testing"

// ExpectDelivered checks that each sent message has arrived, that nothing else has, and that at most maxRepeats
// arrivals are repeats. Use it instead of an exact count if a fault can meet a message in flight. It returns the first
// arrivals in their order.
func ExpectDelivered(t testing.TB, sent, arrived []string, maxRepeats int) (first []string) {
	t.Helper()
	counts := make(map[string]int, len(sent))
	for _, id := range sent {
		counts[id] = 0
	}
	var lost, foreign []string
	for _, id := range arrived {
		if count, wasSent := counts[id]; !wasSent {
			foreign = append(foreign, id)
		} else if counts[id]++; count == 0 {
			first = append(first, id)
		}
	}
	for _, id := range sent {
		if counts[id] == 0 {
			lost = append(lost, id)
		}
	}
	const shown = 8
	if len(lost) > 0 {
		t.Errorf("%d of %d messages are lost, such as %q", len(lost), len(sent), lost[:min(len(lost), shown)])
	}
	if len(foreign) > 0 {
		t.Errorf("%d messages were never sent, such as %q", len(foreign), foreign[:min(len(foreign), shown)])
	}
	if repeats := len(arrived) - len(first) - len(foreign); repeats > maxRepeats {
		t.Errorf("%d messages are repeats, and at most %d may be", repeats, maxRepeats)
	}
	return first
}
