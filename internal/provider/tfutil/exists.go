package tfutil

import (
	"fmt"
	"time"
)

// ImportBlock returns the text of an import block for an existing object.
func ImportBlock(resourceType, importID string) string {
	return fmt.Sprintf("  import {\n    to = %s.NAME\n    id = %q\n  }", resourceType, importID)
}

// ExistsCause explains why a queue may already exist when Terraform tries to create it.
const ExistsCause = "An operator, an application or an interrupted apply may have created it. If the resource has create_before_destroy, " +
	"or inherits it from a dependent resource, remove that setting: the old queue must be destroyed first."

// WarningForeignFailureQueue is the acknowledge_warnings value which accepts that a topic shares another topic's
// dead-letter or parked queue.
const WarningForeignFailureQueue = "foreign_dead_end"

// FailureQueueWait is how long a topic waits for a dead-letter or parked queue that the same apply creates
// concurrently. That happens if the configuration has the queue's literal name instead of a reference to its resource.
const FailureQueueWait = 10 * time.Second

// AddressChangeAdvice tells the user what to do if a queue moves from one resource address to another. Terraform cannot
// move an instance to an index that is already in the state, so moved blocks alone cannot repair a resource with count
// whose indexes have shifted.
const AddressChangeAdvice = "If only the address changed, such as a for_each key, add a moved block. " +
	"If the items of a list have shifted, change count to for_each, " +
	"and add a moved block from each old index to its key."
