// Package brokers is the table of the brokers whose manifests can be read. A new broker adds its entry here.
package brokers
