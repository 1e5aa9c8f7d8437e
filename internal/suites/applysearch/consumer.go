package applysearch

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// HandlerTime is how long a consumer works on a message.
	HandlerTime = 200 * time.Millisecond
	// RetryDelay is how long a message waits if [WaitsForRetry] selects it.
	RetryDelay = 3 * time.Minute

	waitsSuffix = "-waits"
)

// WaitsForRetry reports whether consumers fail the message with this id, so that it waits for a retry while they run.
func WaitsForRetry(id string) bool { return strings.HasSuffix(id, waitsSuffix) }

// Application is a topic's consumer that is built on the redeliver library.
type Application struct {
	Address     string
	Manifest    redeliver.Manifest
	Config      redeliver.Config
	reportFound FoundFunc
}

// Handle works on the message with this id.
func (a Application) Handle(id string, m *redeliver.Message) redeliver.Outcome {
	if WaitsForRetry(id) && m.RetryCount == 0 {
		return redeliver.RetryAfter(RetryDelay, errors.New("not yet"))
	}
	time.Sleep(HandlerTime)
	a.reportFound(id, a.Address)
	return redeliver.Ack()
}

// RunApplications consumes these topics until the context ends. It restarts a consumer that ends, as a supervisor
// would, and returns an error only for a consumer that never opened.
func RunApplications(
	ctx context.Context, d Deployment, addresses []string, reportFound FoundFunc,
	open func(Application) (redeliver.Runner, error),
) error {
	var group sync.WaitGroup
	errs := make([]error, len(addresses))
	for i, address := range addresses {
		a := Application{Address: address, reportFound: reportFound}
		a.Config = redeliver.Config{Workers: 64, Logger: slog.New(slog.DiscardHandler)}
		a.Manifest, errs[i] = redeliver.ParseManifest([]byte(d.Text(address, "manifest")))
		group.Go(func() {
			for isFirstRun := true; errs[i] == nil && (isFirstRun || sleep.For(ctx, time.Second) == nil); isFirstRun = false {
				if consumer, err := open(a); err == nil {
					_ = consumer.Run(ctx) // A failure matters only if messages are lost, which the step checks.
				} else if isFirstRun && ctx.Err() == nil {
					errs[i] = err
				}
			}
		})
	}
	group.Wait()
	return errors.Join(errs...)
}
