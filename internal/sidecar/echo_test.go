package sidecar

import "testing"

func TestWhichAnswersCount(t *testing.T) {
	t.Parallel()
	plain, allowing, discarding := valid(t), valid(t), valid(t)
	allowing.cfg.AllowMissingID, discarding.policy.DeadLetter = true, nil
	// The columns: a new connection, a reused one, --allow-missing-id, and no dead-letter queue.
	for r, want := range map[response][4]result{
		{status: 200, id: "ID"}:          {decided, decided, decided, decided},
		{status: 200, id: "ID, ID"}:      {decided, decided, decided, decided},
		{status: 502, id: "ID"}:          {decided, decided, decided, decided},
		{status: 200, id: "I"}:           {unmatchedAck, unmatchedAck, unmatchedAck, unmatchedAck},
		{status: 500, id: "OTHER"}:       {unmatched, unmatched, unmatched, unmatched},
		{status: 200}:                    {unmatchedAck, unmatchedAck, decided, unmatchedAck},
		{status: 200, outcome: "ack"}:    {unmatchedAck, unmatchedAck, decided, unmatchedAck},
		{status: 200, retryAfter: "1"}:   {unmatchedAck, unmatchedAck, decided, unmatchedAck},
		{status: 400, outcome: "reject"}: {unmatched, unmatched, decided, unmatched},
		{status: 415}:                    {decided, unmatchedOnReuse, decided, unmatched},
		{status: 422}:                    {decided, unmatchedOnReuse, decided, unmatched},
		{status: 429}:                    {decided, decided, decided, decided},
		{status: 500}:                    {decided, unmatchedOnReuse, decided, decided},
		{status: 502}:                    {unmatched, unmatched, unmatched, unmatched},
		{status: 503, retryAfter: "1"}:   {decided, decided, decided, decided},
	} {
		for column, s := range []*Sidecar{plain, plain, allowing, discarding} {
			r.match = matchID("ID", r.id, column == 1)
			if got := s.trust(r, s.outcome(r), true); got != want[column] {
				t.Errorf("%+v in column %d: got %d, want %d", r, column, got, want[column])
			}
		}
	}
}
