// Package following has only tests. Real Terraform edits a topic on each broker, while two consumers and a publisher
// follow its manifest. Every message is accounted for by its id.
package following
