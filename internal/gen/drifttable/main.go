// Command drifttable writes each broker's rules for drift into the template of the guide "Drift checks".
package main

//go:generate go run . ../../../templates/guides/drift_checks.md.tmpl

import (
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// marker ends the part of the template that is written by hand.
const marker = "{{- /* make generate writes the rest of this file from each broker's DriftRules. */}}\n"

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: drifttable TEMPLATE")
	}
	if err := generate(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func generate(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	page, _, found := strings.Cut(string(text), marker)
	if !found {
		return fmt.Errorf("%s lacks the line %q", path, marker)
	}

	page += marker
	page += table("RabbitMQ", judge.DriftRules())
	page += table("Amazon SQS", sqstopology.DriftRules())
	page += table("Apache Kafka", kafkatopology.DriftRules())
	page += table("NATS JetStream", natstopology.DriftRules())
	page += table("Redis Streams", redistopology.DriftRules())
	return os.WriteFile(path, []byte(page), 0o644)
}

// table returns a broker's section, with its rules sorted by kind.
func table(broker string, rules []drift.Rule) string {
	var text strings.Builder
	fmt.Fprintf(&text, "\n## %s\n\n| Change | Kind | Effect on messages |\n| --- | --- | --- |\n", broker)

	escape := strings.NewReplacer("|", `\|`).Replace
	for _, kind := range []drift.Kind{drift.KindManaged, drift.KindHazard, drift.KindTolerated, drift.KindUnchecked} {
		for _, rule := range rules {
			if rule.Kind != kind {
				continue
			}

			label := string(kind)
			if rule.Name != "" {
				label += " `" + rule.Name + "`"
			}
			fmt.Fprintf(&text, "| %s | %s | %s |\n", escape(rule.Change), label, escape(rule.Effect))
		}
	}
	return text.String()
}
