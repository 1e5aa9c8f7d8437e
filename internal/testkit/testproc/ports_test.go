package testproc

import (
	"net"
	"strconv"
	"testing"
)

func TestPorts(t *testing.T) {
	t.Parallel()
	ports, err := Ports(5)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[int]bool{}
	low, known := ephemeralLow()
	for _, port := range ports {
		if seen[port] {
			t.Errorf("port %d is picked twice", port)
		}
		seen[port] = true
		if port == 5672 || port == 15672 || port == 4369 || port == defaultDistributionPort {
			t.Errorf("port %d belongs to a RabbitMQ service", port)
		}
		if known && low > firstPort+1000 && port >= low {
			t.Errorf("port %d is in the kernel's own range, from %d", port, low)
		}
		l, err := net.Listen("tcp4", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err != nil {
			t.Errorf("port %d is not free: %v", port, err)
			continue
		}
		l.Close()
	}
}

func TestPickedPortsStayReserved(t *testing.T) {
	t.Parallel()
	ports, err := Ports(1)
	if err != nil {
		t.Fatal(err)
	}
	if reserve(ports[0]) {
		t.Errorf("port %d can be picked again before its server starts", ports[0])
	}
}
