// Package redistransfer scans, moves and deletes the entries of a Redis stream. It knows neither Terraform nor consumers.
//
// [Move] reads with XRANGE, so a scan changes nothing and hides no entry. One script adds the copy and deletes the
// original, so a run that is repeated stores no entry twice. If a cluster has the two streams in different slots, the
// original is deleted after the copy is confirmed. [OpenRoute] checks that a target keeps and delivers the entries that
// it receives.
package redistransfer
