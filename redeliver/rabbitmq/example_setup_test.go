package rabbitmq_test

import (
	"encoding/binary"
	"io"
	"log"
	"net"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// emptyBroker returns the URL of a stub that has no queues and serves one connection, and the manifest of the topic
// "orders". An example cannot be skipped, so it cannot depend on RabbitMQ.
func emptyBroker() (url string, _ redeliver.Manifest) {
	doc, err := rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "orders", VHost: "shop"}, AllowMessageLoss: true,
	}.Manifest()
	if err != nil {
		log.Fatal(err)
	}
	manifest, err := redeliver.ParseManifest(doc.Encode())
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		conn, err := listener.Accept()
		_ = listener.Close()
		if err == nil {
			serveWithoutQueues(conn)
		}
	}()
	return "amqp://guest:guest@" + listener.Addr().String(), manifest
}

// These are methods of AMQP 0-9-1: a class id and a method id of two bytes each, and the arguments.
const (
	// connectionStart has the version, no properties, a login mechanism and a locale.
	connectionStart = "\x00\x0a\x00\x0a" + "\x00\x09" + "\x00\x00\x00\x00" + "\x00\x00\x00\x05PLAIN" +
		"\x00\x00\x00\x05en_US"
	// closeNotFound closes a channel with the code 404.
	closeNotFound = "\x00\x14\x00\x28" + "\x01\x94" + "\x09NOT_FOUND" + "\x00\x00\x00\x00"
)

// repliesWithoutQueues has the reply to each method that needs one.
var repliesWithoutQueues = map[string]string{
	"\x00\x0a\x00\x0b": "\x00\x0a\x00\x1e\x00\x00\x00\x02\x00\x00\x00\x00", // connection.start-ok: tune
	"\x00\x0a\x00\x28": "\x00\x0a\x00\x29\x00",                             // connection.open
	"\x00\x0a\x00\x32": "\x00\x0a\x00\x33",                                 // connection.close
	"\x00\x14\x00\x0a": "\x00\x14\x00\x0b\x00\x00\x00\x00",                 // channel.open
	"\x00\x14\x00\x28": "\x00\x14\x00\x29",                                 // channel.close
	"\x00\x3c\x00\x0a": "\x00\x3c\x00\x0b",                                 // basic.qos
	"\x00\x3c\x00\x14": closeNotFound,                                      // basic.consume
	"\x00\x32\x00\x0a": closeNotFound,                                      // queue.declare
}

func serveWithoutQueues(conn net.Conn) {
	defer conn.Close()
	const methodFrame, frameEnd = 1, "\xce"
	type header struct {
		Type    uint8
		Channel uint16
		Size    uint32
	}
	send := func(channel uint16, method string) { // if a write fails, so does the next read
		_ = binary.Write(conn, binary.BigEndian, header{methodFrame, channel, uint32(len(method))})
		_, _ = io.WriteString(conn, method+frameEnd)
	}
	_, _ = io.CopyN(io.Discard, conn, int64(len("AMQP\x00\x00\x09\x01")))
	send(0, connectionStart)
	for h := (header{}); binary.Read(conn, binary.BigEndian, &h) == nil; {
		payload := make([]byte, int(h.Size)+len(frameEnd))
		if _, err := io.ReadFull(conn, payload); err == nil && h.Type == methodFrame {
			if reply, ok := repliesWithoutQueues[string(payload[:4])]; ok {
				send(h.Channel, reply)
			}
		}
	}
}
