// Package testnet gives each node of a test's cluster a network namespace, so that the test can partition the cluster.
//
// A namespace of its own holds a bridge, which connects the nodes and one new interface of the machine. The nodes have
// no route beyond that bridge. A namespace loses its name as soon as this process has opened it. The kernel therefore
// removes it, with its interfaces and their routes, when this process and the nodes have ended, however they end.
//
// It needs Linux, iproute2, nsenter and the right to create namespaces.
package testnet

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

const (
	// A network is one of the subnets of 198.18.0.0/15, which RFC 2544 reserves for tests.
	subnetBits, subnetCount = 28, 1 << 13
	// absentMAC belongs to no interface, so the hosts ignore the frames for it.
	absentMAC = "02:00:00:00:00:01"
)

// Host is a namespace with one address. A nil Host is this machine's loopback interface.
type Host struct {
	namespace namespace
	ip        string
	peers     []*Host
}

// Hosts creates up to 13 hosts that reach one another, and that this machine reaches. They end with the test.
func Hosts(t testing.TB, count int) []*Host {
	t.Helper()
	testtier.Require(t, testtier.Server)
	hub, err := newNamespace(t)
	if err != nil {
		t.Log(err)
		testtier.Missing(t, "partitions need network namespaces: install iproute2, become root on Linux")
	}
	hosts, err := connect(t, hub, count)
	if err != nil {
		t.Fatal(err)
	}
	return hosts
}

// IP is the address on which the host's programs listen.
func (h *Host) IP() string {
	if h == nil {
		return "127.0.0.1"
	}
	return h.ip
}

// Command returns the command line that runs a program on the host. The program replaces its wrapper, so it gets the
// signals.
func (h *Host) Command(argv ...string) []string {
	if h == nil {
		return argv
	}
	return h.namespace.command(argv...)
}

// Partition silently drops all packets between the host and the other hosts. This machine still reaches them all.
func (h *Host) Partition() error {
	return h.eachDirection("neighbor replace %s dev eth0 lladdr " + absentMAC + " nud permanent")
}

// Heal ends a partition.
func (h *Host) Heal() error { return h.eachDirection("neighbor flush to %s dev eth0 nud all") }

func (h *Host) eachDirection(format string) (err error) {
	if h == nil {
		return errors.New("a node on loopback cannot be partitioned: start the cluster with testnet.Hosts")
	}
	for _, peer := range h.peers {
		err = errors.Join(err,
			h.namespace.ip(fmt.Sprintf(format, peer.ip)), peer.namespace.ip(fmt.Sprintf(format, h.ip)))
	}
	return err
}

func connect(t testing.TB, hub namespace, count int) ([]*Host, error) {
	address, err := addUplink(t, hub)
	if err != nil {
		return nil, err
	}
	err = hub.ip("link add name hub up type bridge", "link set uplink master hub up")
	if err != nil {
		return nil, err
	}
	hosts := make([]*Host, count)
	for i := range hosts {
		address = address.Next()
		ns, err := newNamespace(t)
		if err != nil {
			return nil, err
		}
		hosts[i] = &Host{namespace: ns, ip: address.String()}
		if err := errors.Join(
			hub.ip(fmt.Sprintf("link add name host%d master hub up type veth peer name eth0 netns %s", i, ns)),
			ns.ip(fmt.Sprintf("address add %s/%d dev eth0", address, subnetBits), "link set eth0 up", "link set lo up"),
		); err != nil {
			return nil, err
		}
	}
	for i, h := range hosts {
		h.peers = slices.Delete(slices.Clone(hosts), i, i+1)
	}
	return hosts, nil
}

// addUplink connects this machine to the hub, and returns the machine's address in an unused subnet. The interface is
// named after the subnet, so two processes cannot take the same one.
func addUplink(t testing.TB, hub namespace) (address netip.Addr, err error) {
	for range 20 {
		n := mathrand.IntN(subnetCount)
		first := netip.AddrFrom4([4]byte{198, byte(18 + n>>12), byte(n >> 4), byte(n << 4)})
		if err = checkUnrouted(netip.PrefixFrom(first, subnetBits)); err != nil {
			continue
		}
		name := fmt.Sprint("redeliver", n)
		if err = machine.ip(fmt.Sprintf("link add name %s type veth peer name uplink netns %s", name, hub)); err != nil {
			continue
		}
		address = first.Next()
		t.Cleanup(func() { _ = hub.ip("link delete uplink") }) // The kernel would remove it a little later.
		return address, machine.ip(fmt.Sprintf("address add %s/%d dev %s", address, subnetBits, name), "link set "+name+" up")
	}
	return address, fmt.Errorf("finding an unused subnet: %w", err)
}

// checkUnrouted fails if a route other than the default overlaps the subnet.
func checkUnrouted(subnet netip.Prefix) error {
	routes, err := machine.output(fmt.Sprint("route show table all match ", subnet),
		fmt.Sprint("route show table all root ", subnet))
	for route := range strings.Lines(routes) {
		if !strings.HasPrefix(route, "default ") {
			return fmt.Errorf("%s overlaps the route %s", subnet, route)
		}
	}
	return err
}

// namespace is the path of an open network namespace.
type namespace string

// machine is the namespace of this process.
const machine namespace = ""

func newNamespace(t testing.TB) (namespace, error) {
	name := "redeliver-" + rand.Text()
	if err := machine.ip("netns add " + name); err != nil {
		return "", err
	}
	file, err := os.Open("/var/run/netns/" + name)
	t.Cleanup(func() { _ = file.Close() })
	path := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), file.Fd())
	return namespace(path), errors.Join(err, machine.ip("netns delete "+name))
}

func (ns namespace) command(argv ...string) []string {
	if ns == machine {
		return argv
	}
	return append([]string{"nsenter", "--net=" + string(ns), "--"}, argv...)
}

// ip runs commands of iproute2 in the namespace.
func (ns namespace) ip(commands ...string) error {
	_, err := ns.output(commands...)
	return err
}

func (ns namespace) output(commands ...string) (string, error) {
	argv := ns.command("ip", "-4", "-oneline", "-batch", "-")
	cmd := exec.CommandContext(context.Background(), argv[0], argv[1:]...)
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("ip %s: %w: %s", strings.Join(commands, "; "), err, out)
	}
	return string(out), nil
}
