package ops

import "testing"

func TestReasonWithoutAnError(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text, reason, lastError string
		want                    verdict
	}{
		{"database", "rejected", "", undecided},
		{"database", "max_receives", "", undecided},
		{"database", "", "", undecided},
		{"database", "rejected", "database is down", match},
		{"database", "rejected", "no such article", mismatch},
		{"rejected", "rejected", "", match},
		{"rejected", "expired", "", mismatch},
		{"rejected", "", "", undecided},
		{"delivery_limit", "rejected", "", mismatch},
		{"limit", "delivery_limit", "", match},
		{"limit", "rejected", "", undecided},
	} {
		f := Filters{Reason: c.text}
		filter, err := f.Filter(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}

		msg := new(Message)
		msg.Reason = c.reason
		msg.LastError = c.lastError
		isSelected := filter(msg)
		if got := verdictOf(isSelected, msg.isUndecided); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestWhereWithoutAnError(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		where, lastError string
		want             verdict
	}{
		{`error contains "database"`, "", undecided},
		{`not (error contains "database")`, "", undecided},
		{`error contains "database" and id == "other"`, "", mismatch},
		{`error contains "database" or reason == "rejected"`, "", match},
		{`error == ""`, "", match},
		{`error != "" and error contains "database"`, "", mismatch},
		{`error contains "database"`, "database is down", match},
		{`error contains "database"`, "no such article", mismatch},
	} {
		f := Filters{Where: c.where}
		filter, err := f.Filter(t.Context(), func(error) {})
		if err != nil {
			t.Fatal(err)
		}

		msg := new(Message)
		msg.Reason = "rejected"
		msg.LastError = c.lastError
		isSelected := filter(msg)
		if got := verdictOf(isSelected, msg.isUndecided); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
