package amqp

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"
)

// deliverFrame is basic.deliver to a consumer.
func deliverFrame(channel uint16, tag string) []byte {
	return encodeFrame(frameMethod, channel,
		fmt.Appendf(nil, "\x00\x3c\x00\x3c%c%s\x01\x02\x03\x04\x05\x06\x07\x08\x01\x04shop\x06orders", len(tag), tag))
}

// headerFrame announces a body; properties begin with their flags.
func headerFrame(channel uint16, bodySize uint64, properties string) []byte {
	return encodeFrame(frameHeader, channel,
		append(binary.BigEndian.AppendUint64([]byte{0, classBasic, 0, 0}, bodySize), properties...))
}

func longString(s string) string {
	return string(binary.BigEndian.AppendUint32(nil, uint32(len(s)))) + s
}

// everyProperty has every property, and a header of every type that the library reads.
func everyProperty() string {
	const ones = "\xff\xfe\xfd\xfc\xfb\xfa\xf9\xf8"
	var table []byte
	for i, field := range []string{
		"V", "t\x02", "t\x00", "b\xff", "B\xff", "s" + ones[:2], "u" + ones[:2], "I" + ones[:4], "i" + ones[:4], "l" + ones,
		"f" + ones[4:], "d\x40" + ones[1:], "D" + ones[:5], "T" + ones, "S" + longString("text"), "x" + longString(ones), "x" + longString(""),
		"A" + longString(""), "F" + longString(""), "A" + longString("VF"+longString("\x01kb\x01")),
	} {
		table = fmt.Appendf(table, "\x02%02d%s", i, field)
	}
	return "\xff\xfc\x01a\x01b" + longString(string(table)) + "\x02\x09\x01c\x01d\x01e\x01f\x00\x00\x00\x00\x65\x00\x00\x00\x01g\x01h\x01i\x01j"
}

// byLibrary is the delivery that amqp091-go makes of frames for the consumer "c" on channel 1. Its decoder is not exported,
// and a broker would pass on little of what a fuzzer writes: so each of its requests is answered here.
func byLibrary(t *testing.T, frames []byte) (amqp091.Delivery, bool) {
	t.Helper()
	client, server := net.Pipe()
	defer client.Close()
	go func() {
		request := make([]byte, 4096)
		for _, answer := range [][]byte{
			encodeFrame(frameMethod, 0,
				[]byte("\x00\x0a\x00\x0a\x00\x09"+longString("")+longString("PLAIN")+longString("en_US"))), // start
			encodeFrame(frameMethod, 0,
				[]byte("\x00\x0a\x00\x1e\x00\x01\x00\x00\x00\x00\x00\x00")), // tune
			nil,
			encodeFrame(frameMethod, 0, []byte("\x00\x0a\x00\x29\x00")),            // open-ok
			encodeFrame(frameMethod, 1, []byte("\x00\x14\x00\x0b"+longString(""))), // channel.open-ok
			encodeFrame(frameMethod, 1, []byte("\x00\x3c\x00\x15\x01c")),           // consume-ok
		} {
			if _, _ = server.Read(request); answer != nil {
				_, _ = server.Write(answer)
			}
		}
		_, _ = io.Copy(io.Discard, server)
	}()
	conn, err := amqp091.Open(client, amqp091.Config{SASL: []amqp091.Authentication{&amqp091.PlainAuth{}}})
	if err != nil {
		t.Fatal(err)
	}
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	deliveries, err := ch.Consume("orders", "c", false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = server.Write(frames) // an error is the library's refusal
	d, ok := <-deliveries
	return d, ok
}

// FuzzDecoder: what the library reads, we read, and as the same message.
func FuzzDecoder(f *testing.F) {
	valid := []string{everyProperty(), "\x00\x00", "\x20\x00" + longString("")}
	for bit := range 16 { // each property alone, with bytes to spare
		valid = append(valid, string(binary.BigEndian.AppendUint16(nil, 1<<bit&^hasHeaders))+"\x07seventy")
	}
	for _, properties := range valid {
		f.Add(properties)
	}
	f.Fuzz(func(t *testing.T, properties string) {
		frames := slices.Concat(deliverFrame(1, "c"), headerFrame(1, 4, properties),
			encodeFrame(frameBody, 1, []byte("body")))
		ours, _, err := throughWire(t, bytes.NewReader(frames))
		theirs, ok := byLibrary(t, frames)
		// The library reads less than is valid, and takes an array that is cut short, which no broker does, for a shorter one.
		if excused := !ok || err != nil && strings.Contains(properties, "A"); excused && !slices.Contains(valid, properties) {
			return
		}
		if err != nil || !ok {
			t.Fatalf("we say %v; the library has read it: %t", err, ok)
		}
		ours[0].Acknowledger, theirs.Acknowledger = nil, nil
		Empty(0).Record(ours[0]) // the library does not tell them from absent properties
		if got, want := fmt.Sprintf("%#v%s", *ours[0], types(ours[0].Headers)), fmt.Sprintf("%#v%s", theirs, types(theirs.Headers)); got != want {
			t.Errorf("we read\n%s\nand the library\n%s", got, want)
		}
	})
}

// types are those of a value and all in it. Values are compared as text, since no NaN equals itself, and that lacks them.
func types(value any) any {
	inner := map[any]any{}
	switch v := value.(type) {
	case amqp091.Table:
		for name, entry := range v {
			inner[name] = types(entry)
		}
	case []any:
		for i, entry := range v {
			inner[i] = types(entry)
		}
	}
	return fmt.Sprintf("%T%v", value, inner)
}
