package rmqprovider

// Terraform deletes a removed resource before it updates the resources that use it. While the delete is planned, it is
// unknown whether resources that are planned later will stop using the object. So the plan sets a flag that lets Delete
// leave a used object on the broker, and each later update of the same apply tries the delete again.

// leaveIfUsedKey is the private state key of the flag that lets Delete leave an object that is still used.
const leaveIfUsedKey = "leave_if_used"

// awaitUsersKey is the private state key of the flag that makes Delete wait until a ladder is no longer used. It is set
// if the ladder moves to another vhost, because Terraform may delete the ladder before a topic that uses its queues
// without a Terraform reference to the ladder.
const awaitUsersKey = "await_users"

// replacedKey is the private state key of the flag that tells Delete that the user replaces the resource, and that the
// new one has the same queues.
const replacedKey = "replaced"

// priorQueuesKey is the private state key under which the plan of an update passes the state's queues on. If the user
// has asked for a replacement, Terraform plans the resource again without its state.
const priorQueuesKey = "prior_queues"
