// Package tfutil has what the provider's packages share: what a broker adds to the provider, values of the plugin
// framework, diagnostics, and what the resources of one run note for each other.
//
// It knows no broker. Start with [Service].
package tfutil
