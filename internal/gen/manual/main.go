// Command manual writes a Markdown page and a man page for each subcommand of redeliver.
package main

import (
	"flag"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/redeliver/terraform-provider-redeliver/internal/command"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func main() {
	markdownDir := flag.String("markdown", "", "the directory of the pages")
	manDir := flag.String("man", "", "the directory of the manual pages")
	flag.Parse()
	if err := generate(*markdownDir, *manDir); err != nil {
		log.Fatal(err)
	}
}

// addExampleDiagram adds an example diagram to the page of "redeliver graph". page is its path without the extension.
func addExampleDiagram(page string) error {
	id := rmqtopology.Identity{Topic: "orders", VHost: "shop"}
	spec := rmqtopology.Spec{
		Identity: id, DeadLetterQueue: id.DeadLetterQueueName(), ParkedQueue: id.ParkedQueueName(), Park: topology.ParkPublish,
		HoldDelays: []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute},
		Retry:      topology.RetryPolicy{Strategy: topology.Hybrid, MaxRetries: topology.DefaultMaxRetries, Jitter: topology.DefaultJitter},
		Bindings:   []rmqtopology.Binding{{Source: "shop.events", RoutingKey: "order.*"}},
	}
	m, err := spec.Manifest()
	if err != nil {
		return err
	}
	if err := os.WriteFile(page+".svg", []byte(brokers.All.Draw(m).SVG()), 0o644); err != nil {
		return err
	}
	text, err := os.ReadFile(page + ".md")
	if err != nil {
		return err
	}
	text = append(text, "### Example diagram\n\n"+
		"A topic with the `hybrid` strategy, as SVG:\n\n"+
		"![the topology of a topic](redeliver_graph.svg)\n"...)
	return os.WriteFile(page+".md", text, 0o644)
}

func rootCommand() *cobra.Command {
	root := command.Root()
	root.InitDefaultCompletionCmd()
	// cobra writes no page for a help topic, so make it a command.
	for _, topic := range root.Commands() {
		if topic.IsAdditionalHelpTopicCommand() {
			topic.Run, topic.DisableFlagsInUseLine = func(*cobra.Command, []string) {}, true
		}
	}
	var prepare func(cmd *cobra.Command)
	prepare = func(cmd *cobra.Command) {
		cmd.InitDefaultHelpFlag()
		command.PrepareReference(cmd)
		for _, child := range cmd.Commands() {
			prepare(child)
		}
	}
	prepare(root)
	return root
}

// sharePages lets the pages of the "dlq" command describe the "parked" command too, which has the same subcommands and
// flags.
func sharePages(root *cobra.Command) {
	for _, group := range root.Commands() {
		switch group.Name() {
		case "dlq":
			for _, c := range group.Commands() {
				c.Long += "\n\n`redeliver parked " + c.Name() + "` does the same for parked queues."
			}
		case "parked":
			group.RemoveCommand(group.Commands()...)
			group.Long = "Parked has the same subcommands and flags as [redeliver dlq](redeliver_dlq.md)."
		}
	}
}

func generate(markdownDir, manDir string) error {
	// Empty the directories, so that the pages of removed commands disappear.
	for _, dir := range []string{markdownDir, manDir} {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	// The Terraform Registry shows a page's title in its menu.
	title := func(file string) string {
		name := strings.ReplaceAll(strings.TrimSuffix(filepath.Base(file), ".md"), "_", " ")
		return "---\npage_title: \"" + name + "\"\n---\n\n"
	}
	link := func(name string) string { return name }
	root := rootCommand()
	sharePages(root)
	if err := doc.GenMarkdownTreeCustom(root, markdownDir, title, link); err != nil {
		return err
	}
	if err := addExampleDiagram(filepath.Join(markdownDir, "redeliver_graph")); err != nil {
		return err
	}
	// The date is fixed, because the current date would change the pages every day.
	date := time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	header := doc.GenManHeader{Title: "REDELIVER", Section: "1", Source: "redeliver", Manual: "redeliver", Date: &date}
	return doc.GenManTree(rootCommand(), &header, manDir)
}
