package rabbitmq_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"maps"
	"net"
	"sync"
)

// The class and method ids of AMQP 0-9-1.
const (
	basicReturn  = "\x00\x3c\x00\x32"
	basicDeliver = "\x00\x3c\x00\x3c"
	basicAck     = "\x00\x3c\x00\x50"
	basicReject  = "\x00\x3c\x00\x5a"
	basicNack    = "\x00\x3c\x00\x78"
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

// unacked has the deliveries that reached a client through a proxy, and whose settlement has not reached the broker.
type unacked struct {
	mu   sync.Mutex
	open map[deliveryTag]bool
}

type deliveryTag struct {
	client  net.Conn
	channel uint16
	tag     uint64
}

func (u *unacked) count() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.open)
}

// pass copies frames until it hangs; then it reads nothing more.
func (u *unacked) pass(to, from net.Conn, hung <-chan struct{}) {
	passFrames(to, from, func(f frame, fromClient bool) bool {
		if stopped(hung) {
			return false
		}
		u.mu.Lock()
		defer u.mu.Unlock()
		channel := binary.BigEndian.Uint16(f[1:])
		if arguments, ok := f.method(basicDeliver); ok {
			u.open[deliveryTag{to, channel, binary.BigEndian.Uint64(arguments[1+int(arguments[0]):])}] = true
		}
		for _, id := range []string{basicAck, basicNack, basicReject} {
			if arguments, ok := f.method(id); ok && fromClient {
				tag, multiple := binary.BigEndian.Uint64(arguments), id != basicReject && arguments[8]&1 == 1
				maps.DeleteFunc(u.open, func(d deliveryTag, _ bool) bool {
					return d.client == from && d.channel == channel && (d.tag == tag || multiple && d.tag < tag)
				})
			}
		}
		return true
	})
	if !stopped(hung) {
		_ = to.Close()
	}
}
