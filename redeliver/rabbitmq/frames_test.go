package rabbitmq_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"net"
)

// The class and method ids of AMQP 0-9-1.
const (
	basicReturn = "\x00\x3c\x00\x32"
	basicAck    = "\x00\x3c\x00\x50"
)

// frame is an AMQP frame. It starts with its type, channel and size.
type frame []byte

const frameHead = 7

// method returns the arguments, if the frame has this method.
func (f frame) method(id string) (arguments []byte, ok bool) {
	arguments, ok = bytes.CutPrefix(f[frameHead:], []byte(id))
	return arguments, ok && f[0] == 1
}

func (f frame) is(id string) bool {
	_, ok := f.method(id)
	return ok
}

// passFrames copies frames until the connection ends or allow refuses one.
func passFrames(to, from net.Conn, allow func(f frame, fromClient bool) bool) {
	r := bufio.NewReader(from)
	start, _ := r.Peek(4)
	client := string(start) == "AMQP"
	if client {
		_, _ = io.CopyN(to, r, 8)
	}
	for {
		head, err := r.Peek(frameHead)
		if err != nil {
			return
		}
		f := make(frame, frameHead+binary.BigEndian.Uint32(head[3:])+1)
		if _, err := io.ReadFull(r, f); err != nil || !allow(f, client) {
			return
		}
		if _, err := to.Write(f); err != nil {
			return
		}
	}
}
