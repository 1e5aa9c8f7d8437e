package publisher_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestHealthFollowsTheLastAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var answer error
		p, _ := setup(t, redelivertest.Topic{}, redeliver.PublisherConfig{RetryTimeout: -1},
			func(string, int) error { return answer })
		expect := func(want redeliver.HealthStatus) {
			t.Helper()
			h := redeliver.PublisherHealth(p).Health()
			if h.Status != want || (len(h.Reasons) == 0) != (want == redeliver.HealthOK) {
				t.Errorf("after %v: %+v, want %s", answer, h, want)
			}
		}
		expect(redeliver.HealthOK)
		for _, step := range []struct {
			answer error
			want   redeliver.HealthStatus
		}{
			{redeliver.ErrInvalidMessage, redeliver.HealthOK},
			{redeliver.ErrUnroutable, redeliver.HealthDegraded},
			{publisher.TemporaryError{Err: redeliver.ErrRefused}, redeliver.HealthDegraded},
			{errLost, redeliver.HealthDown},
			{redeliver.ErrInvalidMessage, redeliver.HealthDown},
			{nil, redeliver.HealthOK},
			{redeliver.ErrCredentials, redeliver.HealthDown},
			{errDown, redeliver.HealthDown},
		} {
			answer = step.answer
			_ = p.Publish(t.Context(), redeliver.Outgoing{})
			expect(step.want)
		}
		time.Sleep(time.Minute)
		expect(redeliver.HealthDegraded) // ready again, so that requests can end the failure
		_ = p.Close()
		expect(redeliver.HealthDown)
	})
}
