package redisapi_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

type clientLog struct{ lines sync.Map }

func (l *clientLog) Printf(_ context.Context, format string, args ...any) {
	l.lines.Store(fmt.Sprintf(format, args...), true)
}

func (l *clientLog) mentions(text string) (found bool) {
	for line := range l.lines.Range {
		found = found || strings.Contains(line.(string), text)
	}
	return found
}

func TestOnlyTheApplicationsClientsLogFailedDials(t *testing.T) {
	t.Parallel()
	log := &clientLog{}
	redis.SetLogger(log)
	ports, err := testproc.Ports(1)
	if err != nil {
		t.Fatal(err)
	}
	address := "127.0.0.1:" + strconv.Itoa(ports[0])
	_, err = redisapi.Dial(t.Context(), redisapi.Config{URL: "redis://" + address})
	if err == nil || !strings.Contains(err.Error(), "check the host and port") || log.mentions(address) {
		t.Errorf("logged: %t, error: %v", log.mentions(address), err)
	}
	client := redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1, DialerRetries: 1})
	defer client.Close()
	if client.Ping(t.Context()); !log.mentions(address) {
		t.Error("the application's logger was replaced")
	}
}
