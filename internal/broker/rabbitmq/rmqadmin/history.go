package rmqadmin

// History is the last minute of a queue's statistics.
type History struct {
	// Messages and Ready are the queue's total and ready message counts.
	Messages, Ready Series
	// Published and Delivered are counters. Delivered counts deliveries that need an ack. A broker with rates_mode
	// "none" has neither.
	Published, Delivered Series
	// Acked is the number of messages that were acked, by a consumer or automatically.
	Acked int64
}

// Series has a sample for every 5 s, newest first.
type Series []struct {
	Value int64 `json:"sample"`
}

// Increase is how much a counter grew. It ignores a reset.
func (s Series) Increase() (n int64) {
	for i := 1; i < len(s); i++ {
		n += max(0, s[i-1].Value-s[i].Value)
	}
	return n
}
