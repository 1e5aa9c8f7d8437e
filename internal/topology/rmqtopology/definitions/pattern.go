package definitions

import (
	"time"

	"github.com/dlclark/regexp2/v2"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// matchTimeout stops a pattern that backtracks without end. RabbitMQ gives up on those too.
const matchTimeout = time.Second

// ReadPattern compiles policy patterns that package regexp rejects, such as lookarounds. It is not in package
// rmqtopology, so that applications, which import that package, do not depend on regexp2.
func ReadPattern(pattern string) (rmqtopology.Matcher, error) {
	re, err := regexp2.Compile(pattern, regexp2.RE2)
	if err != nil {
		return nil, err
	}
	re.MatchTimeout = matchTimeout
	return re, nil
}
