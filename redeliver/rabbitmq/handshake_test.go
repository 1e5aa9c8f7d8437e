package rabbitmq_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// droppingNode returns the address of a proxy that passes on so many of the broker's frames, and closes the connection
// instead of passing on the next.
func droppingNode(t *testing.T, broker string, frames int) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	serve := func(client net.Conn) {
		defer client.Close()
		node, err := net.Dial("tcp", broker)
		if err != nil {
			return
		}
		defer node.Close()
		go func() { _, _ = io.Copy(node, client) }()
		head := make([]byte, 7)
		for n := 0; ; n++ {
			if _, err := io.ReadFull(node, head); err != nil || n == frames {
				return
			}
			_, _ = client.Write(head)
			_, _ = io.CopyN(client, node, int64(binary.BigEndian.Uint32(head[3:]))+1)
		}
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go serve(client)
		}
	}()
	return l.Addr().String()
}

func TestNodeDropsTheHandshake(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for frames, name := range []string{"before start", "before tune", "before open-ok"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := w.config(redeliver.HandlerFunc(acking), redeliver.Config{})
			cfg.URL = strings.Replace(cfg.URL, w.broker.Address(), droppingNode(t, w.broker.Address(), frames), 1)
			if _, err := rabbitmq.Open(t.Context(), cfg); !errors.Is(err, redeliver.ErrUnreachable) {
				t.Errorf("with one node: %v", err)
			}
			cfg.Addresses = []string{w.broker.Address()}
			c, err := rabbitmq.Open(t.Context(), cfg)
			if err != nil {
				t.Fatalf("with a second node: %v", err)
			}
			_ = c.Close()
			passwords := []string{"wrong"}
			if rmqtest.HasVersion(w.broker, "4.3") { // its login frame may take two writes
				passwords = append(passwords, strings.Repeat("long", 1500))
			}
			for _, wrong := range passwords {
				cfg.Credentials = func(context.Context) (rabbitmq.Credentials, error) {
					return rabbitmq.Credentials{User: w.user, Password: wrong}, nil
				}
				_, err := rabbitmq.Open(t.Context(), cfg)
				if !errors.Is(err, redeliver.ErrCredentials) || strings.Contains(err.Error(), wrong) {
					t.Errorf("with a wrong password: %v", err)
				}
			}
		})
	}
}

func TestFailedRenewalIsLogged(t *testing.T) {
	t.Parallel()
	w, log := newWorld(t), conformance.NewLog(t)
	cfg := w.config(redeliver.HandlerFunc(acking), redeliver.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
	var asked atomic.Bool
	cfg.Credentials = func(context.Context) (rabbitmq.Credentials, error) {
		if asked.Swap(true) {
			return rabbitmq.Credentials{}, errors.New("the vault is sealed")
		}
		return rabbitmq.Credentials{User: w.user, Password: w.pass, Expires: time.Now().Add(time.Second)}, nil
	}
	c, err := rabbitmq.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	testkit.WaitFor(t, func() (bool, string) {
		return strings.Contains(log.String(), "the vault is sealed"), log.String()
	})
	if strings.Contains(log.String(), w.pass) {
		t.Error("the password is in the log")
	}
}
