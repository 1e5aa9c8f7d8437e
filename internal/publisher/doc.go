// Package publisher implements redeliver.Publisher for every broker. It prepares messages, pipelines them, keeps the order
// of a key and resends after temporary failures.
//
// It knows no protocol. A broker adds a pure Route function to its entry in internal/topology/brokers, and a [Transport].
//
// Start reading at [Publisher.Publish]; call.go has the loop that runs one call.
package publisher
