// Command app is the application of test-install.sh. It publishes its argument, consumes it, and prints it.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

func main() {
	ctx, stop := context.WithTimeout(context.Background(), 5*time.Minute)
	defer stop()
	url := os.Getenv("REDELIVER_TEST_AMQP_URL")

	channel := must(must(amqp.Dial(url)).Channel())
	message := amqp.Publishing{Body: []byte(os.Args[1])}
	if err := channel.PublishWithContext(ctx, "shop.events", "order.created", false, false, message); err != nil {
		log.Fatal(err)
	}

	consumer := must(rabbitmq.Open(ctx, rabbitmq.Config{
		URL:      url,
		Manifest: must(redeliver.LoadManifest("manifest.json")),
		Handler: redeliver.JSON(func(_ context.Context, number int, _ *redeliver.Message) redeliver.Outcome {
			fmt.Println("consumed", number)
			stop()
			return redeliver.Ack()
		}),
	}))
	if err := consumer.Run(ctx); err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
