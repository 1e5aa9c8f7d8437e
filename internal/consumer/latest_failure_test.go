package consumer

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestLatestFailureDecides(t *testing.T) {
	t.Parallel()
	type headers = map[string]any
	at := func(second int) time.Time { return time.Unix(int64(1_700_000_000+second), 0).UTC() }
	death := func(queue, reason, exchange string, second int) any {
		return headers{
			"queue": queue, "reason": reason, "exchange": exchange, "routing-keys": []any{"k"}, "time": at(second),
		}
	}
	deaths := func(entries ...any) headers { return headers{"x-death": entries} }
	reject := func(second int) headers { return deaths(death("orders", "rejected", "shop", second)) }
	delay := deaths(death("wait", "expired", "", 1))
	massTransit := headers{
		"MT-Reason": "fault", "MT-Fault-Message": "mt", "MT-Fault-InputAddress": "rabbitmq://host/shop/mailer?bind=true",
		"MT-Fault-Timestamp": at(5).Add(time.Millisecond).Format(time.RFC3339Nano),
	}
	nServiceBus := headers{
		"NServiceBus.FailedQ": "sales", "NServiceBus.ExceptionInfo.Message": "nsb",
		"NServiceBus.TimeOfFailure": at(5).Format("2006-01-02 15:04:05") + ":000001 Z",
	}
	spring := func(exchange, key string) headers {
		return headers{"x-exception-message": "spring", "x-original-exchange": exchange, "x-original-routingKey": key}
	}
	const stamp = `X-Message-Stamp-Symfony\Component\Messenger\Stamp\`
	symfonyRetry := headers{
		stamp + "ErrorDetailsStamp": `[{"exceptionMessage":"php"}]`,
		stamp + "RedeliveryStamp":   fmt.Sprintf(`[{"redeliveredAt":%q}]`, at(5).Format(time.RFC3339)),
	}
	symfony := headers{topology.HeaderSymfonyFailed: "[]"}
	replayed := headers{"x-redeliver-error": "own", topology.HeaderFailedIn: "billing"}
	own := func(second int) headers { return headers{topology.HeaderFailedAt: at(second).Format(time.RFC3339)} }
	const none = -1
	for name, tt := range map[string]struct {
		parts                    []headers
		queue, reason, lastError string
		second                   int
	}{
		"reject, MassTransit":       {[]headers{reject(1), massTransit}, "mailer", "mt", "mt", 5},
		"the same, within a second": {[]headers{reject(5), massTransit}, "mailer", "mt", "mt", 5},
		"MassTransit, reject":       {[]headers{reject(6), massTransit}, "orders", "rejected", "", 6},
		"reject, NServiceBus":       {[]headers{reject(1), nServiceBus}, "sales", "nsb", "nsb", 5},
		"NServiceBus, reject":       {[]headers{reject(6), nServiceBus}, "orders", "rejected", "", 6},
		"delay, NServiceBus":        {[]headers{delay, nServiceBus}, "sales", "nsb", "nsb", 5},
		"expiry in the error queue": {
			[]headers{deaths(death("error", "expired", "", 9)), nServiceBus}, "sales", "nsb", "nsb", 5,
		},
		"expiry after a replay": {
			[]headers{deaths(death("sales", "expired", "", 9)), nServiceBus}, "sales", "expired", "", 9,
		},
		"delay, Spring":            {[]headers{delay, spring("", "mailer")}, "mailer", "spring", "spring", none},
		"delay, Spring by a route": {[]headers{delay, spring("shop", "k")}, "", "spring", "spring", none},
		"reject, Spring":           {[]headers{reject(1), spring("", "mailer")}, "mailer", "spring", "spring", none},
		"Spring, reject":           {[]headers{reject(1), spring("shop", "k")}, "orders", "rejected", "", 1},
		"Spring, replay, reject": {
			[]headers{deaths(death("orders", "rejected", "", 1)), spring("a", "b")}, "orders", "rejected", "", 1,
		},
		"delay, Symfony":          {[]headers{delay, symfonyRetry, symfony}, "", "php", "php", 5},
		"reject, Symfony":         {[]headers{reject(1), symfonyRetry, symfony}, "", "php", "php", 5},
		"Symfony's retry, reject": {[]headers{reject(6), symfonyRetry}, "orders", "rejected", "php", 6},
		"reject, ours":            {[]headers{reject(1), replayed, own(2)}, "billing", "own", "own", 2},
		"ours, reject":            {[]headers{reject(2), replayed, own(2)}, "orders", "rejected", "own", 2},
		"MassTransit, ours":       {[]headers{massTransit, replayed, own(6)}, "billing", "own", "own", 6},
		"ours, MassTransit":       {[]headers{massTransit, replayed, own(4)}, "mailer", "mt", "mt", 5},
		"Spring, ours":            {[]headers{spring("", "mailer"), replayed, own(1)}, "billing", "own", "own", 1},
		"ours, replay, Spring":    {[]headers{spring("", "mailer"), replayed}, "mailer", "spring", "spring", none},
		"NServiceBus, redrive": {
			[]headers{nServiceBus, {HeaderDeadLetterSource: "arn:jobs"}}, "jobs", "max_receives", "", none,
		},
		"NServiceBus, redrive, move": {
			[]headers{nServiceBus, {topology.HeaderFailedIn: "jobs"}}, "jobs", "nsb", "nsb", 5,
		},
		"only Symfony's delay queue": {
			[]headers{deaths(death("delay_messages__1000_retry", "expired", "", 1))}, "", "expired", "", 1,
		},
		"a dead-letter loop, Spring": {
			[]headers{deaths(death("wait", "expired", "", 2), death("orders", "rejected", "", 1)), spring("retry", "k")},
			"orders", "spring", "spring", none,
		},
	} {
		all, h := headers{}, topology.Redeliver.Headers()
		for _, part := range tt.parts {
			maps.Copy(all, part)
		}
		d := ParseDead(redeliver.Message{Headers: all}, h)
		if d.OriginalQueue != tt.queue || d.Reason != tt.reason || d.LastError != tt.lastError ||
			d.FailedAt.IsZero() != (tt.second == none) ||
			tt.second != none && d.FailedAt.Unix() != at(tt.second).Unix() {
			t.Errorf("%s: queue %q, reason %q, error %q, at %v",
				name, d.OriginalQueue, d.Reason, d.LastError, d.FailedAt)
		}
		if origin := rmqtopology.OriginOf(all, nil, h); all[HeaderDeadLetterSource] == nil && origin.Queue != tt.queue {
			t.Errorf("%s: the origin is %q", name, origin.Queue)
		}
	}
}

func TestLatestFailureBeatsTheConventionsFirstQueue(t *testing.T) {
	t.Parallel()
	h := topology.RabbitKit.Headers()
	headers := map[string]any{h.OriginalQueue: "orders", topology.HeaderFailedIn: "mailer", topology.HeaderCause: "rejected"}
	if got := rmqtopology.OriginOf(headers, nil, h).Queue; got != "mailer" {
		t.Errorf("the origin is %q", got)
	}
}
