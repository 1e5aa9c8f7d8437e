package topology

import "fmt"

// Attribute is the path of an attribute in a configuration, such as "retry.max_retries".
type Attribute string

// AttributeError is a problem with an attribute's value. Terraform shows it at that attribute.
type AttributeError struct {
	Attribute Attribute
	error
}

func (e *AttributeError) Unwrap() error { return e.error }

// Errorf returns an [AttributeError] whose text is a sentence with the attribute as its subject.
func (a Attribute) Errorf(format string, args ...any) error {
	return &AttributeError{a, fmt.Errorf("%s %w", a, fmt.Errorf(format, args...))}
}

// Problemf returns an [AttributeError] whose text has the attribute, a colon and the problem.
func (a Attribute) Problemf(format string, args ...any) error {
	return &AttributeError{a, fmt.Errorf("%s: %w", a, fmt.Errorf(format, args...))}
}
