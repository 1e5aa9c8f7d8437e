package sqstransfer

import (
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

// dateLag is how far a Date header can be behind its server's clock: it has whole seconds, and servers cache it.
const dateLag = 2 * time.Second

// serviceClock estimates the clock of SQS, which timestamps messages, from the Date header of a response. Error
// responses have that header too.
type serviceClock struct {
	next sqs.HTTPClient
	// offset is the least correction that makes this machine's clock agree with the header.
	offset time.Duration
}

// intercept is a request option. It routes the request through c, so that the response sets the offset.
func (c *serviceClock) intercept(o *sqs.Options) { c.next, o.HTTPClient = o.HTTPClient, c }

// Do implements [sqs.HTTPClient].
func (c *serviceClock) Do(request *http.Request) (*http.Response, error) {
	response, err := c.next.Do(request)
	if err != nil {
		return nil, err
	}
	if date, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		skew := time.Until(date)
		// The true offset is between skew and skew+dateLag. Take the value in that range that is closest to 0.
		c.offset = max(skew, min(0, skew+dateLag))
	}
	return response, nil
}

func (c *serviceClock) now() time.Time { return time.Now().Add(c.offset) }
