package loss_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// natsServer speaks the NATS protocol. It has only JetStream as a responder, and passes no message between clients.
type natsServer struct {
	url string

	mu sync.Mutex
	// subscriptions has the subject of each subscription, by connection and id.
	subscriptions map[net.Conn]map[string]string
	streams       map[string]*stream
}

// natsMessage is a message on the wire. Its header includes the status line.
type natsMessage struct {
	subject, reply string
	header, data   []byte
}

func newNATSServer(t *testing.T) *natsServer {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	s := &natsServer{
		url:           "nats://" + listener.Addr().String(),
		subscriptions: map[net.Conn]map[string]string{}, streams: map[string]*stream{},
	}
	t.Cleanup(func() {
		listener.Close()
		s.disconnect()
	})
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go s.serve(conn)
		}
	}()
	return s
}

// locked runs a function under the server's lock.
func (s *natsServer) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *natsServer) disconnect() {
	s.locked(func() {
		for conn := range s.subscriptions {
			conn.Close()
		}
		clear(s.subscriptions)
	})
}

func (s *natsServer) serve(conn net.Conn) {
	defer conn.Close()
	subjects := map[string]string{}
	s.locked(func() { s.subscriptions[conn] = subjects })
	defer s.locked(func() { delete(s.subscriptions, conn) })
	fmt.Fprint(conn, `INFO {"version":"2.11.0","proto":1,"headers":true,"jetstream":true,"max_payload":1048576}`+"\r\n")
	for reader := bufio.NewReader(conn); ; {
		line, err := reader.ReadString('\n')
		if err != nil {
			return
		}
		switch words := strings.Fields(line); words[0] {
		case "PING":
			fmt.Fprint(conn, "PONG\r\n")
		case "SUB":
			s.locked(func() { subjects[words[len(words)-1]] = words[1] })
		case "UNSUB":
			s.locked(func() { delete(subjects, words[1]) })
		case "PUB", "HPUB":
			m, err := readNATSMessage(reader, words)
			if err != nil {
				return
			}
			s.locked(func() { s.handle(m) })
		}
	}
}

// readNATSMessage reads the payload after "PUB subject [reply] size" or "HPUB subject [reply] header-size size".
func readNATSMessage(reader io.Reader, words []string) (natsMessage, error) {
	lastNumber := func() int {
		n, _ := strconv.Atoi(words[len(words)-1])
		words = words[:len(words)-1]
		return n
	}
	size, headerSize := lastNumber(), 0
	if words[0] == "HPUB" {
		headerSize = lastNumber()
	}
	payload := make([]byte, size+len("\r\n"))
	_, err := io.ReadFull(reader, payload)
	return natsMessage{words[1], strings.Join(words[2:], ""), payload[:headerSize], payload[headerSize:size]}, err
}

// send sends a message to the subscriber of an inbox, and reports whether there is one. s.mu is held.
func (s *natsServer) send(inbox string, m natsMessage) bool {
	for conn, subjects := range s.subscriptions {
		for id, pattern := range subjects {
			if inbox != "" && natstopology.Covers(pattern, inbox) {
				fmt.Fprintf(conn, "HMSG %s %s %s %d %d\r\n%s%s\r\n",
					m.subject, id, m.reply, len(m.header), len(m.header)+len(m.data), m.header, m.data)
				return true
			}
		}
	}
	return false
}

// sendStatus sends a message that has only a status, such as "503". s.mu is held.
func (s *natsServer) sendStatus(inbox, status string) {
	s.send(inbox, natsMessage{subject: inbox, header: []byte("NATS/1.0 " + status + "\r\n\r\n")})
}
