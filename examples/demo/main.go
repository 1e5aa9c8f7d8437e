// Command demo runs the quickstart against a real broker. Terraform provisions a retry topology, a consumer with minimal
// permissions handles messages, and a plan detects an argument that was changed by hand. The demo cleans up even if it
// fails or is interrupted.
//
// It creates a vhost on the broker named by the variables that "make broker" prints, or starts a private broker on loopback.
package main

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/examples/internal/demo"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func main() { demo.Main(run) }

// delays are the quickstart's, shortened to keep the demo quick.
const delays = `["500ms", "1s", "2s"]`

func run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	awaitCompiler := demo.Compile(ctx)
	defer awaitCompiler()
	defer cancel()

	demo.Heading("1. Connect to RabbitMQ")
	b, err := openBroker(ctx)
	if err != nil {
		return err
	}
	defer demo.CleanUp(&err, b.close)
	fmt.Printf("RabbitMQ %s at %s, vhost %s\n", b.version, b.endpoint, b.vhost)

	// FindCLI may spend minutes building OpenTofu. Call it only now, so that a broker failure is reported at once.
	cli, err := demo.FindCLI(ctx)
	if err != nil {
		return err
	}
	demo.Heading("2. " + cli.Name + " apply provisions the topology (examples/quickstart)")
	fmt.Println("compiling the provider ...")
	awaitCompiler()
	ws, err := demo.New(ctx, cli, "quickstart", append(b.env(), "TF_VAR_vhost="+b.vhost, "TF_VAR_delays="+delays)...)
	if err != nil {
		return err
	}
	defer demo.CleanUp(&err, ws.Close)
	if err := ws.Run(ctx, "plan", "-input=false", "-out=plan"); err != nil {
		return err
	}
	if err := ws.Show(ctx, "apply", "plan"); err != nil {
		return err
	}
	manifest, permissions, err := readOutputs(ctx, ws)
	if err != nil {
		return err
	}

	demo.Heading("3. A consumer handles messages with access to one queue and one exchange")
	fmt.Printf("consumer permissions: configure=%s  write=%s  read=%s\n\n", permissions.Configure, permissions.Write, permissions.Read)
	url, err := b.createConsumerUser(ctx, permissions)
	if err != nil {
		return err
	}
	if err := consume(ctx, b, url, manifest); err != nil {
		return err
	}

	demo.Heading("4. " + cli.Name + " apply changes the delays of a running consumer")
	if err := changeDelays(ctx, b, ws, url, manifest); err != nil {
		return err
	}

	demo.Heading("5. " + cli.Name + " plan shows no changes")
	if err := ws.Show(ctx, "plan"); err != nil {
		return err
	}

	demo.Heading("6. An operator recreates a hold queue with another x-message-ttl")
	if err := b.recreateWithTTL(ctx, manifest.VHost(), "orders-hold-1s", 1500); err != nil {
		return err
	}
	if err := ws.Show(ctx, "plan"); err != nil {
		return err
	}
	fmt.Println("\nThe plan shows the drifted argument, both values and the effect on messages. Cleaning up.")
	return nil
}

type permissions struct {
	Configure string `json:"configure"`
	Write     string `json:"write"`
	Read      string `json:"read"`
}

// readOutputs reads the manifest and the consumer's permissions from Terraform's outputs.
func readOutputs(ctx context.Context, ws *demo.Workspace) (redeliver.Manifest, permissions, error) {
	var outputs struct {
		Manifest struct {
			Value string `json:"value"`
		} `json:"manifest"`
		Permissions struct {
			Value permissions `json:"value"`
		} `json:"consumer_permissions"`
	}
	if err := ws.Outputs(ctx, &outputs); err != nil {
		return redeliver.Manifest{}, permissions{}, err
	}
	manifest, err := redeliver.ParseManifest([]byte(outputs.Manifest.Value))
	return manifest, outputs.Permissions.Value, err
}
