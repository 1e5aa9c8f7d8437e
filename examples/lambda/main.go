// Command lambda is an AWS Lambda function that consumes the topic whose manifest is in the variable MANIFEST. main.tf
// says how to build it.
package main

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"os"

	"github.com/aws/aws-lambda-go/lambda"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqslambda"
)

func main() {
	manifest, err := redeliver.ParseManifest([]byte(os.Getenv("MANIFEST")))
	if err != nil {
		log.Fatal(err)
	}
	function, err := sqslambda.Open(context.Background(), sqslambda.Config{
		Manifest: manifest,
		Handler:  redeliver.JSON(handle),

		ReportBatchItemFailures: true, // as the mapping in aws.tf says
	})
	if err != nil {
		log.Fatal(err)
	}
	lambda.Start(function.Handle)
}

// order is a message's body.
type order struct {
	ID string `json:"id"`
}

func handle(ctx context.Context, o order, msg *redeliver.Message) redeliver.Outcome {
	if o.ID == "" {
		return redeliver.Reject(errors.New("the order has no id"))
	}
	slog.InfoContext(ctx, "order received", "subscriber", msg.Topic, "order", o.ID)
	return redeliver.Ack()
}
