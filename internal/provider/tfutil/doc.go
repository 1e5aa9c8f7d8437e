// Package tfutil has the code that the provider's packages share: broker registration, helpers for plugin framework
// values, diagnostics, and the state shared by the resources of one plan or apply.
//
// It uses no broker client. Start with [Service].
package tfutil
