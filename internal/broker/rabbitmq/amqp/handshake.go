package amqp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/rabbitmq/amqp091-go"
)

// ErrHandshake says that a node closed the connection during the handshake and gave no reason.
var ErrHandshake = errors.New("the connection was closed during the AMQP handshake")

// explain replaces amqp091-go's guesses: it blames a dropped connection on the password or on the vhost. It can
// also lose the alert with which a TLS 1.3 server refuses the client's certificate.
func (w *wire) explain(err error) error {
	if alert := w.socket.alert.Load(); alert != nil {
		return *alert
	}
	if errors.Is(err, amqp091.ErrCredentials) || errors.Is(err, amqp091.ErrVhost) {
		return ErrHandshake
	}
	return err
}

const (
	connectionStartOk = 10<<16 | 11
	// capabilitiesField begins the client's table of capabilities, and authFailureCapability is an entry of it.
	capabilitiesField     = "\x0ccapabilitiesF"
	authFailureCapability = "\x1cauthentication_failure_closet\x01"
)

// withAuthFailureCapability adds the capability authentication_failure_close to connection.start-ok. Without it,
// RabbitMQ refuses a login by closing the socket, as a failing node does. amqp091-go overwrites the capabilities in its
// configuration.
func withAuthFailureCapability(frame []byte) []byte {
	const frameSizeOffset, propertiesSizeOffset = 3, framePrefixSize + 4
	before, table, found := bytes.Cut(frame, []byte(capabilitiesField))
	if !found {
		return nil
	}
	tableSizeOffset := len(before) + len(capabilitiesField)
	frame = slices.Concat(frame[:tableSizeOffset+4], []byte(authFailureCapability), table[4:])
	for _, offset := range []int{frameSizeOffset, propertiesSizeOffset, tableSizeOffset} {
		binary.BigEndian.PutUint32(frame[offset:], binary.BigEndian.Uint32(frame[offset:])+uint32(len(authFailureCapability)))
	}
	return frame
}
