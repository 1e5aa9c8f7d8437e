package sqstransfer

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestServiceClock(t *testing.T) {
	t.Parallel()
	for _, skew := range []time.Duration{-4 * time.Minute, 0, 4 * time.Minute} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", time.Now().Add(skew).UTC().Format(http.TimeFormat))
			w.WriteHeader(http.StatusForbidden)
		}))
		defer server.Close()
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		clock, begun := serviceClock{next: server.Client()}, time.Now()
		response, err := clock.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if (clock.offset - skew).Abs() > dateLag+time.Since(begun) {
			t.Errorf("a skew of %v is estimated as %v", skew, clock.offset)
		}
	}
}
