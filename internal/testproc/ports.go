// Package testproc gives tests and demos free ports, and server processes that end with them.
package testproc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
)

const (
	firstPort = 20000
	// lastPort is used where the kernel does not say where its own range begins; that is Linux's default.
	lastPort = 32767
	// defaultDistributionPort lies in our range and belongs to a RabbitMQ service, running or not.
	defaultDistributionPort = 25672
)

// Ports picks n free ports on 127.0.0.1 below the range from which the kernel takes local ports of outgoing
// connections. A port of that range could be taken by any client while a node is down between Kill and
// Restart, and a client that redials a dead broker there may even be connected to itself.
func Ports(n int) ([]int, error) {
	last := lastPort
	if low, ok := ephemeralLow(); ok && low > firstPort+1000 {
		last = low - 1
	}
	var (
		picked  []int
		holders []net.Listener // held until all are picked, so that no port is picked twice
	)
	defer func() {
		for _, l := range holders {
			_ = l.Close()
		}
	}()
	for tries := 0; len(picked) < n; tries++ {
		if tries == 1000 {
			return nil, fmt.Errorf("found no free ports on 127.0.0.1 between %d and %d", firstPort, last)
		}
		port := firstPort + rand.IntN(last-firstPort+1)
		if port == defaultDistributionPort {
			continue
		}
		l, err := new(net.ListenConfig).Listen(context.Background(), "tcp4", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err != nil {
			continue
		}
		holders = append(holders, l)
		picked = append(picked, port)
	}
	return picked, nil
}

// ephemeralLow returns the lowest local port that the kernel gives to outgoing connections.
func ephemeralLow() (int, bool) {
	text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err != nil {
		return 0, false
	}
	var low, high int
	if _, err := fmt.Sscan(string(text), &low, &high); err != nil {
		return 0, false
	}
	return low, true
}
