package kafka_test

import (
	"testing"
	"time"
)

func TestBacklogIsNotTheLag(t *testing.T) {
	f := setup(t)
	f.fill("@", 0, 3, "bad", 0)
	f.fill("@", 0, 1000, "good", 0)
	e := f.Listen("orders.json")
	e.AwaitBacklog(f.name, 1003, 1003)
	stop := f.consume()
	e.AwaitBacklog(f.name, 1, 3)
	stop()
	f.fill("@-replay", 0, 2, "good", 0)
	e.AwaitBacklog(f.name, 2, 5)
}

func TestBacklogHasOnlyTheDueRecordsOfHoldQueues(t *testing.T) {
	f := setup(t, republish)
	e := f.Listen("orders.json")
	f.fill("@-hold-3600s", 0, 3, "good", time.Hour+time.Second)
	e.AwaitBacklog(f.name, 3, 3)
	f.fill("@-hold-3600s", 0, 50, "good", time.Minute)
	e.AwaitBacklog(f.name, 3, 53)
	f.consume()
	e.AwaitBacklog(f.name, 1, 50)
}
