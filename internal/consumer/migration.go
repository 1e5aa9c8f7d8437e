package consumer

import (
	"errors"
)

var errMigrating = errors.New("the queue is being migrated")

// releaseForMigrations requeues the deliveries that wait for a delay or a worker whenever a migration asks for them. A
// migration recreates the queue, and cannot move messages that a consumer has not acked. It returns when the session
// ends.
func (c *Consumer) releaseForMigrations(s *session) {
	watcher, ok := s.Session.(MigrationWatcher)
	if !ok || c.policy().Sequenced {
		return
	}
	hasWaiting := func() bool {
		load := c.scheduler.load()
		return load.held+load.queued+load.limited > 0
	}
	for watcher.AwaitMigration(s.lifetime, hasWaiting) {
		c.log.Info("the queue is being migrated: requeuing the waiting messages", "session", s.number)
		c.requeueAll(s, errMigrating, false)
	}
}
