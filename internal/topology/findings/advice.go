package findings

// UnseenResourceAdvice ends the diagnostic of a hazard that a resource could still settle. Terraform never plans that
// resource first if it depends on the affected one, and only by chance if there is one worker.
const UnseenResourceAdvice = "If another resource of this configuration manages the cause, list it in depends_on " +
	"of the affected resource, and remove its references to that resource."
