// Package testproc gives tests and demos free ports, and server processes that end with them.
package testproc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"time"
)

const (
	firstPort = 20000
	// lastPort is the highest port to pick if the kernel's ephemeral range is unknown. Linux's default range begins
	// just above it.
	lastPort = 32767
	// defaultDistributionPort is RabbitMQ's default inter-node port. It is never picked, even if it is free, because an
	// installed RabbitMQ service may start later.
	defaultDistributionPort = 25672
	// reservationTime is how long a picked port stays reserved. Without a limit, a long test run would use up the range.
	reservationTime = 10 * time.Minute
)

// Ports picks n free ports on 127.0.0.1 below the range from which the kernel takes local ports of outgoing
// connections. A port of that range could be taken by any client while a test is restarting its broker, and a client
// that redials a dead broker there may even be connected to itself.
func Ports(n int) ([]int, error) {
	last := lastPort
	if low, ok := ephemeralLow(); ok && low > firstPort+1000 {
		last = low - 1
	}
	var ports []int
	for tries := 0; len(ports) < n; tries++ {
		if tries == 1000 {
			return nil, fmt.Errorf("found no free ports on 127.0.0.1 between %d and %d", firstPort, last)
		}
		port := firstPort + rand.IntN(last-firstPort+1)
		if port != defaultDistributionPort && reserve(port) {
			ports = append(ports, port)
		}
	}
	return ports, nil
}

// reserve reports whether a TCP port is free, and binds the UDP port with its number as a lock. No other test process
// then picks it before its server starts, or during a restart.
func reserve(port int) bool {
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	lock, err := new(net.ListenConfig).ListenPacket(context.Background(), "udp4", address)
	if err != nil {
		return false
	}
	time.AfterFunc(reservationTime, func() { _ = lock.Close() })

	// A child that starts meanwhile would keep the listener open until its exec.
	defer blockForks()()
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp4", address)
	return err == nil && l.Close() == nil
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
