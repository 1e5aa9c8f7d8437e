// Package transfer is what scans, moves and purges have in common on every broker. A broker's own transfer package
// opens a [Queue], and the library, the command and the Terraform action all run that.
package transfer
