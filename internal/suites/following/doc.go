// Package following has only tests. Real Terraform edits a topic on each broker, while two consumers and a publisher
// keep running and reload its manifest as it changes. Every message is accounted for by its id. TestSoak repeats such
// edits for a long time, and also looks for leaks.
package following
