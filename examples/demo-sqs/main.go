// Command demo-sqs runs the quickstart for Amazon SQS without an AWS account. Terraform provisions a topic and its
// dead-letter queue, a consumer handles messages, a plan detects an attribute that was changed by hand, and an operator
// replays the dead letters. The demo cleans up even if it fails or is interrupted.
//
// The service is an emulator (fauxqs) on loopback: see internal/testkit/sqstest. For "make check-aws" it is
// the AWS account of the environment.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/examples/internal/demo"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func main() {
	usesAWS := flag.Bool("use-my-aws-account", false, "create two queues in the AWS account of the environment")
	if flag.Parse(); *usesAWS {
		demo.Main(runOnAWS)
	} else {
		demo.Main(runOnEmulator)
	}
}

// patience covers the minute that SQS may take to show a change.
const patience = 2 * time.Minute

// delays are the quickstart's, shortened to keep the demo quick.
const delays = `["1s", "2s"]`

func runOnEmulator(ctx context.Context) (err error) {
	demo.Heading("1. Start an Amazon SQS emulator")
	if err := sqstest.Install(ctx); err != nil {
		return err
	}
	service, err := sqstest.Start(ctx, sqstest.FauxQS)
	if err != nil {
		return err
	}
	defer demo.CleanUp(&err, service.Stop)
	fmt.Printf("%s at %s, account %s\n", service.Name(), service.Endpoint(), service.Account())

	return run(ctx, service.Config(), emulatorEnv(service))
}

// emulatorEnv points every AWS endpoint at an emulator.
func emulatorEnv(service *sqstest.Service) []string {
	key, secret := service.Credentials()
	return append(demo.EnvWithOnly("AWS_", "ENDPOINT_URL", service.Endpoint()),
		"AWS_ENDPOINT_URL_SQS="+service.Endpoint(), "AWS_ENDPOINT_URL_STS="+service.Endpoint(),
		"AWS_ACCOUNT_ID="+service.Account(), "AWS_REGION="+service.Region(), "AWS_ACCESS_KEY_ID="+key,
		"AWS_SECRET_ACCESS_KEY="+secret, "AWS_EC2_METADATA_DISABLED=true",
	)
}

func run(ctx context.Context, settings aws.Config, env []string) (err error) {
	cli, err := demo.FindCLI(ctx)
	if err != nil {
		return err
	}
	demo.Heading("2. " + cli.Name + " apply provisions the topic (examples/quickstart-sqs)")
	ws, err := demo.New(ctx, cli, "quickstart-sqs", append(env, "TF_VAR_delays="+delays)...)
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
	manifest, policy, err := readOutputs(ctx, ws)
	if err != nil {
		return err
	}

	demo.Heading("3. A consumer handles messages, and records the error in each dead letter")
	fmt.Printf("consumer IAM policy:\n%s\n\n", policy)
	if err := consume(ctx, settings, manifest); err != nil {
		return err
	}

	demo.Heading("4. " + cli.Name + " plan shows no changes")
	if err := ws.Show(ctx, "plan", "-detailed-exitcode"); err != nil {
		return err
	}

	demo.Heading("5. An operator changes the visibility timeout by hand")
	q, err := queuesOf(manifest)
	if err != nil {
		return err
	}

	fmt.Println("orders: VisibilityTimeout 30 -> 5, shorter than the handler timeout")
	_, err = sqs.NewFromConfig(settings).SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{
		QueueUrl: &q.Work.URL, Attributes: map[string]string{"VisibilityTimeout": "5"},
	})
	if err != nil {
		return err
	}
	if err := showDrift(ctx, ws); err != nil {
		return err
	}

	demo.Heading("6. Fix the handler, replay the dead letters, then destroy the queues")
	if err := replay(ctx, settings, manifest); err != nil {
		return err
	}
	fmt.Println("$ " + cli.Name + " destroy")
	if err := destroy(ctx, ws); err != nil {
		return err
	}
	fmt.Println("Both queues were empty and are deleted. The work queue was", q.Work.URL)
	return nil
}

// destroy repeats a refused destroy, because SQS may still count deleted messages.
func destroy(ctx context.Context, ws *demo.Workspace) error {
	for start := time.Now(); ; time.Sleep(10 * time.Second) {
		err := ws.Run(ctx, "destroy", "-input=false", "-auto-approve", "-no-color")
		if err == nil || ctx.Err() != nil || time.Since(start) > patience {
			return err
		}
		fmt.Println(err)
	}
}

// showDrift plans until a plan has changes.
func showDrift(ctx context.Context, ws *demo.Workspace) error {
	for start := time.Now(); time.Since(start) < patience; time.Sleep(5 * time.Second) {
		err := ws.Show(ctx, "plan", "-detailed-exitcode")
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 2 {
			return nil
		} else if err != nil {
			return err
		}
	}
	return errors.New("the plan does not show the changed visibility timeout")
}

// readOutputs reads the manifest and the consumer's IAM policy from Terraform's outputs.
func readOutputs(ctx context.Context, ws *demo.Workspace) (manifest redeliver.Manifest, policy string, err error) {
	var outputs struct {
		Manifest struct {
			Value string `json:"value"`
		} `json:"manifest"`
		Policy struct {
			Value string `json:"value"`
		} `json:"consumer_policy"`
	}
	if err := ws.Outputs(ctx, &outputs); err != nil {
		return redeliver.Manifest{}, "", err
	}
	manifest, err = redeliver.ParseManifest([]byte(outputs.Manifest.Value))
	return manifest, outputs.Policy.Value, err
}
