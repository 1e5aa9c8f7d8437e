package testproc

import (
	"net"
	"strconv"
	"testing"
)

// DeadAddress returns a loopback address that refuses connections. The address of a closed server would not do, because
// the kernel can give its port to another test.
func DeadAddress(t testing.TB) string {
	t.Helper()
	ports, err := Ports(1)
	if err != nil {
		t.Fatal(err)
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(ports[0]))
}
