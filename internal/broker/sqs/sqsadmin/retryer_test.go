package sqsadmin

import (
	"context"
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// TestPatience: an endpoint that has never answered is retried for a limited time. Once it has answered, it gets all
// configured retries.
func TestPatience(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, err := New(t.Context(), Config{Region: "eu-west-1", Endpoint: "http://127.0.0.1:1", AccessKey: "key", SecretKey: "secret"})
		if err != nil {
			t.Fatal(err)
		}
		p := c.sqs.Options().Retryer
		if n := p.MaxAttempts(); n != DefaultMaxRetries+1 {
			t.Errorf("%d attempts", n)
		}
		none := &smithyhttp.RequestSendError{Err: errors.New("connection refused")}
		try := func(after time.Duration, want bool) {
			t.Helper()
			time.Sleep(after)
			if got := p.IsErrorRetryable(none); got != want {
				t.Errorf("retried: %v, want %v", got, want)
			}
		}
		if p.IsErrorRetryable(&smithyhttp.RequestSendError{Err: x509.UnknownAuthorityError{}}) {
			t.Error("an untrusted certificate is retried")
		}
		try(0, true)
		try(firstResponseTimeout-time.Second, true)
		try(time.Second, false)
		if p.IsErrorRetryable(errors.New("whatever the SDK does not retry")) {
			t.Error("retried")
		}
		c.hasResponded.Store(true)
		try(time.Hour, true)
	})
}

// TestAnswered: an endpoint that has answered, even with an error, gets all retries.
func TestAnswered(t *testing.T) {
	t.Parallel()
	s := newService(t, map[string][]answer{"GetQueueAttributes": {{code: "AccessDenied"}}})
	c := s.client(&lines{})
	_, _ = c.Attributes(t.Context(), s.orders())
	if !c.hasResponded.Load() {
		t.Error("the service has answered")
	}
	s = newService(t, nil)
	s.Close()
	c = s.client(&lines{})
	_, _ = c.Attributes(t.Context(), s.orders())
	if c.hasResponded.Load() {
		t.Error("nothing has answered")
	}
}

// TestNobodySaid: an answer with an error that has no code is not the service's.
func TestNobodySaid(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusForbidden, http.StatusNotFound, http.StatusBadGateway} {
		balancer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(balancer.Close)
		s := newService(t, nil)
		s.URL = balancer.URL
		_, err := s.client(&lines{}).Attributes(t.Context(), s.orders())
		mentions(t, err, "did not come from SQS", "no proxy intercepts it")
	}
}

// TestWhoSaidIt: an error from the credentials service is not attributed to SQS.
func TestWhoSaidIt(t *testing.T) {
	t.Parallel()
	forbidden := &smithyhttp.ResponseError{Response: &smithyhttp.Response{Response: &http.Response{StatusCode: http.StatusForbidden}}, Err: errors.New("forbidden")}
	err := &smithy.OperationError{ServiceID: "SQS", OperationName: "GetQueueAttributes", Err: &smithy.OperationError{ServiceID: "ec2imds", OperationName: "GetMetadata", Err: forbidden}}
	if got := reason(err); got != "the response with status 403 did not come from ec2imds" {
		t.Error(got)
	}
}

// TestCreateNotAnswered: a queue counts as created although the response was lost, even if the apply is interrupted at
// that moment.
func TestCreateNotAnswered(t *testing.T) {
	t.Parallel()
	for name, there := range map[string]bool{"made": true, "not made": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reads := missing()
			if there {
				reads = attributes(sqstopology.AttrVisibilityTimeout, "60")
			}
			s := newService(t, map[string][]answer{"GetQueueAttributes": {reads}})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			serve := s.Config.Handler
			s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("X-Amz-Target") == "AmazonSQS.CreateQueue" {
					cancel()
					panic(http.ErrAbortHandler)
				}
				serve.ServeHTTP(w, r)
			})
			made, err := s.client(&lines{}).Create(ctx, sixty(s))
			if made != there || err == nil {
				t.Errorf("made: %v, %v", made, err)
			}
		})
	}
}

// TestMissing: a queue that would be unreadable is refused before it is created.
func TestMissing(t *testing.T) {
	t.Parallel()
	s := newService(t, map[string][]answer{"GetQueueAttributes": {missing()}, "ListQueueTags": {{code: "AccessDenied"}, missing()}})
	c := s.client(&lines{})
	_, _, err := c.Missing(t.Context(), s.orders())
	mentions(t, err, "sqs:ListQueueTags")
	if gone, _, err := c.Missing(t.Context(), s.orders()); err != nil || !gone {
		t.Errorf("%v, %v", gone, err)
	}
}

// The SDK's rate limit can spin on a virtual clock, so this test lets no request wait.
func TestAdaptiveModeSlowsDownAfterThrottling(t *testing.T) {
	t.Parallel()
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()

	for _, mode := range []aws.RetryMode{aws.RetryModeStandard, aws.RetryModeAdaptive} {
		c, err := New(t.Context(), Config{
			Region: fake.Region, Endpoint: "http://127.0.0.1:1", AccessKey: "a", SecretKey: "b", RetryMode: mode,
		})
		testkit.Must(t, err)
		retryer, ok := c.sqs.Options().Retryer.(aws.RetryerV2)
		if !ok {
			t.Fatal("the SDK cannot ask the retryer for an attempt token")
		}

		release, err := retryer.GetAttemptToken(t.Context())
		testkit.Must(t, err)
		testkit.Must(t, release(&smithy.GenericAPIError{Code: "RequestThrottled"}))

		for i := 0; i < 100 && err == nil; i++ {
			_, err = retryer.GetAttemptToken(cancelled)
		}
		if waits := errors.Is(err, context.Canceled); waits != (mode == aws.RetryModeAdaptive) {
			t.Errorf("in the mode %s, the next attempts got %v", mode, err)
		}
	}
}
