package command

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// hintDelay is the time from Ctrl-C to the hint that a second Ctrl-C exits immediately.
const hintDelay = time.Second

// Main runs the command of this process. The first Ctrl-C stops it gracefully, and the second at once.
func Main(version string) int {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	a := newApp(version, Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr})
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	// Handle SIGHUP only if it is not ignored, because Notify would undo the effect of nohup.
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(signals, syscall.SIGHUP)
	}
	defer signal.Stop(signals)
	go func() {
		<-signals
		cancel(ErrInterrupted)
		hint := time.After(hintDelay)
		for {
			select {
			case <-hint:
				if !a.logsJSON.Load() {
					fmt.Fprintln(os.Stderr, "redeliver: stopping gracefully; press Ctrl-C again to exit immediately")
				}
			case nextSignal := <-signals:
				// Do not exit on a further SIGHUP, because a closing terminal can send it twice.
				if nextSignal != syscall.SIGHUP {
					os.Exit(ExitFailed)
				}
			}
		}
	}()
	return a.run(ctx, os.Args[1:])
}
