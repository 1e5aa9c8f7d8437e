// Package language tests that Terraform's language works with every attribute of every resource: values that are
// unknown until the apply, ignore_changes, and replacements. The tests take the attributes from the schemas. They also
// check that a plan's verdict does not depend on the order in which Terraform plans.
package language
