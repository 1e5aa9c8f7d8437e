// Command demo-ui shows "redeliver ui" with live traffic until Ctrl-C. It starts a private RabbitMQ on loopback with the
// topics of a small shop, some of which are in trouble. Arguments are passed on to the command.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"

	amqp "github.com/rabbitmq/amqp091-go"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/examples/internal/demo"
	"github.com/redeliver/terraform-provider-redeliver/internal/command"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/secrets"
)

func main() { demo.Main(run) }

func run(ctx context.Context) (err error) {
	fmt.Println("starting a private RabbitMQ on loopback ...")
	broker, err := rmqtest.Start(ctx, rmqtest.Options{Install: true, Progress: os.Stdout})
	if err != nil {
		return err
	}
	defer demo.CleanUp(&err, broker.Stop)
	dir, err := os.MkdirTemp("", "redeliver-demo-")
	if err != nil {
		return err
	}
	defer demo.CleanUp(&err, func() error { return os.RemoveAll(dir) })
	conn, err := amqp.Dial(broker.AMQPURL("/"))
	if err != nil {
		return err
	}
	defer conn.Close()

	passwordFile := filepath.Join(dir, "password")
	if err := os.WriteFile(passwordFile, []byte(broker.Password()), 0o600); err != nil {
		return err
	}
	loginArgs := []string{
		"--management-url", broker.ManagementURL(), "--amqp-url", "amqp://" + broker.Address(),
		"--username", broker.Username(), "--password-file", passwordFile,
	}
	tokenFile := filepath.Join(dir, "token")
	if err := os.WriteFile(tokenFile, []byte(rand.Text()), 0o600); err != nil {
		return err
	}
	var probes redeliver.HealthProbes
	service := httptest.NewServer(&probes)
	defer service.Close()

	serviceArgs := []string{"--replica", service.Listener.Addr().String(), "--action-token-file", tokenFile}
	args := slices.Concat([]string{"ui", "--allow-writes", "--interval", "2s"}, loginArgs, serviceArgs, os.Args[1:])
	group, groupCtx := errgroup.WithContext(ctx)
	var consumers []redeliver.HealthReporter
	for _, t := range shopTopics {
		file := filepath.Join(dir, t.name+".json")
		if err := t.prepare(conn, file); err != nil {
			return err
		}
		devUpArgs := append([]string{"dev", "up", "--output", "json", file}, loginArgs...)
		if command.Run(ctx, "demo", devUpArgs, command.Streams{Err: os.Stderr}) == command.ExitFailed {
			return fmt.Errorf("redeliver dev up failed for topic %q", t.name)
		}
		args = append(args, file)
		group.Go(func() error { return t.publish(groupCtx, conn) })
		if t.handle == nil {
			continue
		}

		consumer, err := t.open(ctx, broker.AMQPURL("/"), file, secrets.File(tokenFile))
		if err != nil {
			return err
		}
		consumers = append(consumers, consumer)
		group.Go(func() error { return consumer.Run(groupCtx) })
	}
	probes.Set(consumers...)

	group.Go(func() error {
		code := command.Run(groupCtx, "demo", args, command.Streams{In: os.Stdin, Out: os.Stdout, Err: os.Stderr})
		if code != command.ExitOK {
			return fmt.Errorf("redeliver ui exited with code %d", code)
		}
		return nil
	})
	if err := group.Wait(); ctx.Err() == nil {
		return err
	}
	return nil
}
