// Package promtext writes Prometheus's text format, for the sidecar and the exporter.
package promtext

import (
	"fmt"
	"io"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ContentType is the format's media type.
const ContentType = "text/plain; version=0.0.4; charset=utf-8"

// Family writes the HELP and TYPE lines of a metric. All of its samples must follow.
func Family(w io.Writer, name, kind, help string) {
	fmt.Fprintf(w, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", name, help, kind)
}

var escapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// Label formats one label. Prometheus rejects a whole scrape that has invalid UTF-8.
func Label(name, value string) string {
	return name + `="` + escapes.Replace(strings.ToValidUTF8(value, "\uFFFD")) + `"`
}

// TopicLabels formats the labels that Prometheus gives to a topic's metrics from package redeliverotel.
func TopicLabels(m topology.Manifest) string {
	return Label("messaging_system", m.Broker) + "," + Label("messaging_destination_name", m.WorkQueue.Name) + "," +
		Label("redeliver_topic", m.Topic) + "," + Label("redeliver_vhost", m.VHost)
}
