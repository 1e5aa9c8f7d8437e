// Command withkafka starts a private Kafka cluster for kafkatest.Shared, and runs a command with its variables:
//
//	withkafka [-nodes N] [COMMAND [ARGUMENT]...]
//
// Without a command it prints the variables to export, and runs until it is interrupted.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

func main() {
	nodes := flag.Int("nodes", 1, "the number of nodes")
	flag.Parse()
	err := run(*nodes, flag.Args())
	if exit, ok := err.(*exec.ExitError); ok { //nolint:errorlint // only the command's own status is passed on
		os.Exit(max(exit.ExitCode(), 1))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "withkafka:", err)
		os.Exit(1)
	}
}

func run(nodes int, command []string) error {
	if nodes < 1 {
		return errors.New("-nodes must be at least 1")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cluster, err := kafkatest.StartShared(ctx, nodes)
	if err != nil {
		return err
	}
	defer cluster.Close()
	if len(command) == 0 {
		for _, variable := range cluster.Environ() {
			fmt.Println("export", variable)
		}
		<-ctx.Done()
		return nil
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.Env = os.Stdin, os.Stdout, os.Stderr, append(os.Environ(), cluster.Environ()...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return cmd.Run()
}
