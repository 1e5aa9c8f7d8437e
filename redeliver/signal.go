package redeliver

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

// ShutdownSignals returns a context that ends on the first SIGINT or SIGTERM, which starts a graceful shutdown;
// context.Cause names the signal. A second signal exits the process immediately with status 130 or 143, without running
// deferred functions. The broker redelivers unfinished messages.
//
//	ctx, stop := redeliver.ShutdownSignals(context.Background())
//	defer stop()
//	return consumer.Run(ctx)
//
// stop ends the context and restores the signals' default behaviour. It may be called more than once.
func ShutdownSignals(parent context.Context) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	signals := make(chan os.Signal, 2) // buffers both signals, because Notify does not block
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for isFirst := true; ; isFirst = false {
			select {
			case s := <-signals:
				if !isFirst {
					os.Exit(exitStatusFor(s))
				}
				cancel(fmt.Errorf("shutting down: received the signal %q", s))
			case <-quit:
				return
			}
		}
	}()
	return ctx, sync.OnceFunc(func() {
		signal.Stop(signals)
		close(quit)
		<-done
		cancel(nil)
	})
}

// exitStatusFor returns the exit status that a shell reports for a process that the signal has killed.
func exitStatusFor(s os.Signal) int {
	const signalBase = 128
	if number, ok := s.(syscall.Signal); ok {
		return signalBase + int(number)
	}
	return 1
}
