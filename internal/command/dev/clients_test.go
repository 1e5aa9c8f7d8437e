package dev

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// client is one protocol of a broker: how to point the command at a port, and what a server on that port can say.
type client struct {
	spec                  spec
	lacksDevUp, onlyDevUp bool
	// settings is the environment. SCHEME stands for plain or tls, and ADDRESS for the port.
	settings, plain, tls string
	caVariable           string
	// greeting and tlsGreeting are what the server sends first, and half is the start of its first answer.
	greeting, tlsGreeting, half string
	// starting are servers that are not ready. The others never accept the client, or the client never accepts them.
	// Their keys are what the command prints.
	starting, refusals, unusable servers
}

type servers map[string]func(*net.TCPConn)

func (c client) env(scheme, address string) []string {
	return strings.Fields(strings.NewReplacer("SCHEME", scheme, "ADDRESS", address).Replace(c.settings))
}

func clients() map[string]client {
	rabbitMQ := rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "orders", VHost: "shop"}, DeadLetterQueue: "orders-dlq", Retry: retryOnce(),
	}
	sqs := sqstopology.Spec{
		Identity:        sqstopology.Identity{Topic: "orders", Region: "eu-north-1", Account: "111122223333"},
		DeadLetterQueue: "orders-dlq", Retry: retryOnce(),
	}
	nats := natstopology.Spec{DeadLetterQueue: "orders-dlq", Retry: retryOnce()}
	redis := redistopology.Spec{DeadLetterQueue: "{orders}-dlq", Retry: retryOnce()}
	kafka := kafkatopology.Spec{Retry: retryOnce()}
	nats.Topic, redis.Topic, kafka.Topic, kafka.Partitions = "orders", "orders", "orders", 1
	kafka.DeadLetterQueue = kafka.FailureTopic(topology.RoleDeadLetter)
	const halfOfHTTP = "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{"
	return map[string]client{
		"amqp": {
			spec: rabbitMQ, lacksDevUp: true, plain: "amqp", tls: "amqps", caVariable: "REDELIVER_RABBITMQ_CA_CERT",
			settings: "AMQP_URL=SCHEME://user:hunter2@ADDRESS", half: "\x01\x00\x00\x00\x00\x01\x00\x00\x0a",
			starting: servers{
				"vhost is down": amqpServer(541, "INTERNAL_ERROR - vhost 'shop' is down"),
				"maintenance":   amqpServer(320, "CONNECTION_FORCED - Node was put into maintenance mode"),
			},
			refusals: servers{
				"credentials":  amqpServer(403, "ACCESS_REFUSED - Login was refused"),
				"virtual host": amqpServer(530, "NOT_ALLOWED - vhost shop not found"),
			},
		},
		"management": {
			spec: rabbitMQ, onlyDevUp: true, plain: "http", tls: "https", caVariable: "REDELIVER_RABBITMQ_CA_CERT",
			settings: "REDELIVER_RABBITMQ_ENDPOINTS=SCHEME://ADDRESS REDELIVER_RABBITMQ_USERNAME=user " +
				"REDELIVER_RABBITMQ_PASSWORD=hunter2 REDELIVER_RABBITMQ_MAX_RETRIES=0",
			half:     halfOfHTTP,
			starting: servers{"502": httpServer(502, "<html>"), "503": httpServer(503, "")},
			refusals: servers{"401": httpServer(401, `{"error":"not_authorized","reason":"Login failed"}`)},
		},
		"sqs": {
			spec: sqs, plain: "http", tls: "https", caVariable: "AWS_CA_BUNDLE",
			settings: "AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=hunter2 AWS_EC2_METADATA_DISABLED=true " +
				"AWS_ENDPOINT_URL=SCHEME://ADDRESS AWS_ENDPOINT_URL_SQS=SCHEME://ADDRESS AWS_ENDPOINT_URL_STS=SCHEME://ADDRESS",
			half:     halfOfHTTP,
			starting: servers{"502": httpServer(502, "<html>"), "503": httpServer(503, `{"__type":"ServiceUnavailable"}`)},
			refusals: servers{
				"InvalidClientTokenId": httpServer(403, `{"__type":"InvalidClientTokenId"}`),
				"AccessDenied":         httpServer(403, `{"__type":"AccessDenied"}`),
			},
		},
		"nats": {
			spec: nats, plain: "nats", tls: "tls", caVariable: "REDELIVER_NATS_CA_CERT",
			settings: "REDELIVER_NATS_URL=SCHEME://user:hunter2@ADDRESS", half: "PO",
			greeting: natsInfo("2.12.0", false), tlsGreeting: natsInfo("2.12.0", true),
			starting: servers{"no leader": natsServer("2.12.0", 10008, "JetStream system temporarily unavailable")},
			refusals: servers{
				"not enabled": natsServer("2.12.0", 10039, "JetStream not enabled for account"),
				"password": func(conn *net.TCPConn) {
					answer(conn, natsInfo("2.12.0", false), "-ERR 'Authorization Violation'\r\n")
				},
			},
			unusable: servers{"upgrade it": natsServer("2.2.0", 0, "")},
		},
		"redis": {
			spec: redis, plain: "redis", tls: "rediss", caVariable: "REDELIVER_REDIS_CA_CERT",
			settings: "REDELIVER_REDIS_URL=SCHEME://user:hunter2@ADDRESS", half: "*14\r\n$6\r\nser",
			starting: servers{
				"loading":      redisServer("8.0.0", "LOADING Redis is loading the dataset in memory"),
				"cluster down": redisServer("8.0.0", "CLUSTERDOWN The cluster is down"),
			},
			refusals: servers{
				"WRONGPASS": redisServer("", "WRONGPASS invalid username-password pair or user is disabled."),
				"NOPERM":    redisServer("8.0.0", "NOPERM No permissions to access a key"),
			},
			unusable: servers{"upgrade it": redisServer("6.0.0", "ERR unknown command")},
		},
		"sentinel": {
			spec: redis, plain: "redis", tls: "rediss", caVariable: "REDELIVER_REDIS_CA_CERT",
			settings: "REDELIVER_REDIS_URL=SCHEME+sentinel://user:hunter2@ADDRESS/main", half: "*14\r\n$6\r\nser",
			refusals: servers{
				"sentinel_password": redisServer("", "NOAUTH Authentication required."),
				"no such master":    redisServer("7.0.0", "ERR unknown command"),
			},
		},
		"kafka": {
			spec: kafka, plain: "false", tls: "true", caVariable: "REDELIVER_KAFKA_CA_CERT",
			settings: "REDELIVER_KAFKA_BROKERS=ADDRESS REDELIVER_KAFKA_TLS=SCHEME", half: "\x00\x00\x01\x00\x00\x00",
			unusable: servers{
				"turn TLS on": func(conn *net.TCPConn) { answer(conn, "", "\x15\x03\x03\x00\x02\x02\x50") },
			},
		},
	}
}

// amqpServer answers a login with connection.close.
func amqpServer(code uint16, reason string) func(*net.TCPConn) {
	frame := func(method string) string {
		return string(binary.BigEndian.AppendUint32([]byte{1, 0, 0}, uint32(len(method)))) + method + "\xce"
	}
	const start = "\x00\x0a\x00\x0a\x00\x09\x00\x00\x00\x00\x00\x00\x00\x05PLAIN\x00\x00\x00\x05en_US"
	closing := append(binary.BigEndian.AppendUint16([]byte{0, 10, 0, 50}, code), byte(len(reason)))
	return func(conn *net.TCPConn) {
		read(conn, 8)
		answer(conn, frame(start), frame(string(closing)+reason+"\x00\x00\x00\x00"))
	}
}

func httpServer(status int, body string) func(*net.TCPConn) {
	return func(conn *net.TCPConn) {
		answer(conn, "", fmt.Sprintf("HTTP/1.1 %d %s\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s",
			status, http.StatusText(status), len(body), body))
	}
}

func natsInfo(version string, needsTLS bool) string {
	return fmt.Sprintf(`INFO {"version":%q,"headers":true,"max_payload":1048576,"tls_required":%t}`+"\r\n",
		version, needsTLS)
}

// natsServer answers each request with a JetStream error of status 503.
func natsServer(version string, code int, description string) func(*net.TCPConn) {
	body := fmt.Sprintf(`{"error":{"code":503,"err_code":%d,"description":%q}}`, code, description)
	return func(conn *net.TCPConn) {
		_, _ = io.WriteString(conn, natsInfo(version, false))
		subscriptions := map[string]string{}
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			switch words := append(strings.Fields(lines.Text()), ""); words[0] {
			case "PING":
				fmt.Fprint(conn, "PONG\r\n")
			case "SUB":
				subscriptions[strings.TrimSuffix(words[1], "*")] = words[2]
			case "PUB", "HPUB":
				id := subscriptions[words[2][:strings.LastIndex(words[2], ".")+1]]
				fmt.Fprintf(conn, "MSG %s %s %d\r\n%s\r\n", words[2], id, len(body), body)
			}
		}
	}
}

// redisServer answers each command with an error. If it has a version, it accepts HELLO, and as a sentinel
// knows no master.
func redisServer(version, failure string) func(*net.TCPConn) {
	return func(conn *net.TCPConn) {
		for in := bufio.NewReader(conn); ; {
			var count, size int
			if _, err := fmt.Fscanf(in, "*%d\r\n", &count); err != nil {
				return
			}
			var command []string
			for range count {
				_, _ = fmt.Fscanf(in, "$%d\r\n", &size)
				word := make([]byte, size+2)
				_, _ = io.ReadFull(in, word)
				command = append(command, string(word[:size]))
			}
			switch {
			case command[0] == "hello" && version != "":
				fmt.Fprintf(conn, "*2\r\n+version\r\n+%s\r\n", version)
			case command[0] == "sentinel" && version != "":
				fmt.Fprint(conn, "*-1\r\n")
			default:
				fmt.Fprintf(conn, "-%s\r\n", failure)
			}
		}
	}
}
