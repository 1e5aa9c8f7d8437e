package findings

// UnseenResourceAdvice ends the diagnostic of a hazard that a resource could still settle. Terraform never plans that
// resource first if it depends on the affected one, and only by chance if there is one worker.
const UnseenResourceAdvice = "If another resource of this configuration manages the cause, list it in depends_on " +
	"of the affected resource, and remove its references to that resource."

// AddressChangeAdvice tells the user what to do if a queue moves from one resource address to another. Terraform cannot
// move an instance to an index that is already in the state, so moved blocks alone cannot repair a resource with count
// whose indexes have shifted.
const AddressChangeAdvice = "If only the address changed, such as a for_each key, add a moved block. " +
	"If the items of a list have shifted, change count to for_each, " +
	"and add a moved block from each old index to its key."
