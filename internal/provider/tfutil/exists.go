package tfutil

import (
	"fmt"
	"time"
)

// ImportBlock is how a configuration takes over what exists.
func ImportBlock(resourceType, importID string) string {
	return fmt.Sprintf("  import {\n    to = %s.NAME\n    id = %q\n  }", resourceType, importID)
}

// ExistsCause is why a queue may be there before it was created.
const ExistsCause = "It may have been made by hand, by an application, or by an earlier apply that was killed; or create_before_destroy, which a resource also inherits from one that depends on it, " +
	"creates the new queue while the old one of the same name is still there: remove that lifecycle setting, a queue can only be destroyed before it is created."

// WarningForeignFailureQueue acknowledges that a topic shares another topic's dead-letter or parked queue.
const WarningForeignFailureQueue = "foreign_dead_end"

// RouteWait is how long a topic waits for a dead end that the same apply makes at the same time, because the
// configuration spells its name instead of referring to it.
const RouteWait = 10 * time.Second
