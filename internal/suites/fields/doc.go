// Package fields follows every field of a message through every path on all brokers, and writes the table of fields in
// the publishing guide from the result. Run it with -update to rewrite that table.
package fields
