package consumer

import (
	"context"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const cannotResume = "the pause has ended, but the consumer cannot subscribe"

// followPauseSwitch replaces the engines after each change of the operator's pause, until ctx is done.
func (f *Follower) followPauseSwitch(ctx context.Context) {
	pauseSwitch := f.options.pauseSwitch
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-pauseSwitch.changed:
		case <-retry:
		}

		retry = nil
		err := f.applyPauseSwitch(ctx)
		isFirstError := pauseSwitch.setResumeError(err)
		if err == nil || ctx.Err() != nil {
			continue
		}

		retry = time.After(redeliver.DefaultPollInterval)
		if isFirstError {
			pauseSwitch.log.Error(cannotResume+"; will try again", "error", err)
		}
	}
}

func (f *Follower) applyPauseSwitch(ctx context.Context) error {
	f.changeMu.Lock()
	defer f.changeMu.Unlock()

	if o := f.optionsFor(f.applied); o.isIdle != f.shards().engines[0].isIdle {
		return f.reopen(ctx, o)
	}

	// The pause may have begun and ended before the engines were replaced.
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.current.engines {
		e.updateCalls()
	}
	return nil
}

// pauseProgress counts the running calls, and reports whether the engines lag behind the operator's pause.
func (f *Follower) pauseProgress() (running int, isChanging bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, e := range f.current.engines {
		running += e.scheduler.load().busy
	}

	isReceiving := false
	for _, s := range f.draining {
		for _, e := range s.engines {
			running += e.scheduler.load().busy
			isReceiving = isReceiving || !e.hasStoppedReceiving.Load()
		}
	}

	current := f.current.engines[0]
	if f.options.pauseSwitch.IsOn() {
		return running, !current.isIdle || isReceiving
	}
	return running, current.isIdle && !current.paused
}
