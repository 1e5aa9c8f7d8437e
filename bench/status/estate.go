//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// estate is a vhost whose topics have five classic queues and one dead letter each.
type estate struct {
	management *url.URL
	vhost, dir string
	// manifests are the paths of the topics' files.
	manifests []string
}

func (e *estate) request(ctx context.Context, method, path, body string) error {
	r, err := http.NewRequestWithContext(ctx, method, e.management.JoinPath("api", path).String(), strings.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s %s: %s", method, path, response.Status)
	}
	return nil
}

func (e *estate) create(ctx context.Context) error {
	const allPermissions = `{"configure":".*","write":".*","read":".*"}`
	return errors.Join(e.request(ctx, http.MethodPut, "vhosts/"+e.vhost, "{}"),
		e.request(ctx, http.MethodPut, "permissions/"+e.vhost+"/"+e.management.User.Username(), allPermissions))
}

func (e *estate) remove(ctx context.Context) error {
	err := io.EOF
	for attempt := 0; attempt < 10 && errors.Is(err, io.EOF); attempt++ { // the broker abandons a deletion that takes long
		err = e.request(context.WithoutCancel(ctx), http.MethodDelete, "vhosts/"+e.vhost, "")
	}
	return errors.Join(err, os.RemoveAll(e.dir))
}

// grow adds topics until there are n, and gives the broker time to collect their statistics.
func (e *estate) grow(ctx context.Context, n int) error {
	conn, err := amqp091.DialConfig(os.Getenv(rmqtest.EnvAMQPURL), amqp091.Config{Vhost: e.vhost})
	if err != nil {
		return err
	}
	defer conn.Close()
	ch, err := conn.Channel()
	for err == nil && ctx.Err() == nil && len(e.manifests) < n {
		err = e.add(ctx, ch, fmt.Sprintf("topic%04d", len(e.manifests)))
	}
	if err != nil {
		return err
	}
	return sleep.For(ctx, 20*time.Second)
}

func (e *estate) add(ctx context.Context, ch *amqp091.Channel, name string) error {
	spec := rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: name, VHost: e.vhost, Convention: topology.Shove},
		DeadLetterQueue: name + "-dlq", HoldDelays: []time.Duration{5 * time.Second, time.Minute, time.Hour},
		Retry: topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 5}, QueueType: rmqtopology.Classic,
	}
	objects, err := spec.Build()
	if err != nil {
		return err
	}
	for _, q := range objects.Queues {
		if _, err := ch.QueueDeclare(q.Name, true, false, false, false, amqp091.Table(q.Arguments)); err != nil {
			return err
		}
	}
	m, err := spec.Manifest()
	if err != nil {
		return err
	}
	file := filepath.Join(e.dir, name+".json")
	e.manifests = append(e.manifests, file)
	return errors.Join(os.WriteFile(file, m.Encode(), 0o600),
		ch.PublishWithContext(ctx, "", spec.DeadLetterQueue, false, false, amqp091.Publishing{Timestamp: time.Now()}))
}
