// Package transfer has the types that scans, moves and purges have in common on every broker. A broker's own transfer
// package opens a [Queue], and the library, the command and the Terraform action all use that Queue.
package transfer
