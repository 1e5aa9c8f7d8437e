package tfutil

import (
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/arrivals"
)

// ExistsCause explains why a queue may already exist when Terraform tries to create it.
const ExistsCause = "An operator, an application or an interrupted apply may have created it. " +
	"If the resource has create_before_destroy, " +
	"or inherits it from a dependent resource, remove that setting, because the old queue must be destroyed first. " +
	"If another configuration manages it, run terraform state rm there for the topic and its queues. " +
	"Deleting them from that configuration instead would destroy them."

// AddressChangeAdvice tells the user what to do if a queue moves from one resource address to another. Terraform cannot
// move an instance to an index that is already in the state, so moved blocks alone cannot repair a resource with count
// whose indexes have shifted.
const AddressChangeAdvice = "If only the address changed, such as a for_each key, add a moved block. " +
	"If the items of a list have shifted, change count to for_each, " +
	"and add a moved block from each old index to its key."

// HandoverAdvice tells a user whose plan deletes a live queue how to give it up and keep it. A removed block cannot
// name
// one instance of a resource.
const HandoverAdvice = "To keep the topic for another configuration, run terraform state rm ADDRESS for the " +
	"topic and " +
	"each of its queues before you apply. That also works for one instance under for_each."

// ExplainArrivals adds the object and the ways out to [arrivals.ErrStillArriving], and returns other errors unchanged.
// The parameter kind is the broker's word for a queue.
func ExplainArrivals(kind, name string, err error) error {
	if !errors.Is(err, arrivals.ErrStillArriving) {
		return err
	}
	return fmt.Errorf("%s %q still gets messages, and was not deleted. Stop its publishers, let the consumers finish, "+
		"and apply again. If only the resource's address changed, add a moved block. %s\n"+
		"To lose the messages, set delete_non_empty = true. A replacement can set it in the same apply, "+
		"and a destroy needs a separate apply first", kind, name, HandoverAdvice)
}
