// Package sqsprovider is Amazon SQS's part of the provider: its configuration, resources and lists. Names and
// attributes are computed by internal/topology/sqstopology, and SQS is reached only through package sqsadmin.
//
// No edit replaces a resource: retired.go explains renames. Start with service.go, then topic.go.
//
// # Other accounts
//
// A queue whose state names another region or account than the provider's is neither read nor changed.
//
// The provider sends a policy as the user wrote it, apart from white space, and only if its meaning has changed. A
// policy without a Version gets AWS's default, 2008-10-17.
package sqsprovider
