package testnet

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// envRole makes the test binary a helper process.
const envRole = "TESTNET_ROLE"

func TestMain(m *testing.M) {
	testtier.OnServers()
	switch role, address, _ := strings.Cut(os.Getenv(envRole), " "); role {
	case "listen":
		if _, err := net.Listen("tcp", address); err != nil {
			os.Exit(1)
		}
		announceAndWait(address)
	case "dial":
		if _, err := net.DialTimeout("tcp", address, 2*time.Second); err != nil {
			os.Exit(1)
		}
	default:
		m.Run()
	}
}

// announceAndWait prints a line, and waits for the parent to end.
func announceAndWait(line string) {
	fmt.Println(line)
	_, _ = os.Stdin.Read(make([]byte, 1))
}

func helper(t *testing.T, h *Host, role string, args ...string) *exec.Cmd {
	argv := h.Command(append([]string{os.Args[0]}, args...)...)
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "GOGC=off", envRole+"="+role)
	return cmd
}

// start starts a helper process, and returns its first line.
func start(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	_, err := cmd.StdinPipe()
	testkit.Must(t, err)
	out, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	line, err := bufio.NewReader(out).ReadString('\n')
	testkit.Must(t, err)
	return strings.TrimSpace(line)
}

func TestPartitionCutsOnlyPeers(t *testing.T) {
	t.Parallel()
	hosts := Hosts(t, 3)
	for _, h := range hosts {
		start(t, helper(t, h, "listen "+h.IP()+":7000"))
	}
	check := func(from, to *Host, want bool) {
		t.Helper()
		if got := helper(t, from, "dial "+to.IP()+":7000").Run() == nil; got != want {
			t.Errorf("%s reaches %s: %t, want %t", from.IP(), to.IP(), got, want)
		}
	}
	check(hosts[0], hosts[1], true)
	testkit.Must(t, hosts[0].Partition())
	check(hosts[0], hosts[1], false)
	check(hosts[2], hosts[0], false)
	check(hosts[1], hosts[2], true)
	check(nil, hosts[0], true)
	testkit.Must(t, hosts[0].Heal())
	check(hosts[0], hosts[1], true)
	check(hosts[2], hosts[0], true)
}

func TestNetworkEndsWithAKilledTest(t *testing.T) {
	t.Parallel()
	hosts := Hosts(t, 1)
	if os.Getenv(envRole) == "own" {
		announceAndWait(hosts[0].IP())
		return
	}
	owner := helper(t, nil, "own", "-test.run=^"+t.Name()+"$")
	ip := net.ParseIP(start(t, owner))
	isConnected := func() bool {
		addresses, err := net.InterfaceAddrs()
		testkit.Must(t, err)
		return slices.ContainsFunc(addresses, func(a net.Addr) bool { return a.(*net.IPNet).Contains(ip) })
	}
	if !isConnected() {
		t.Fatalf("no interface reaches %s", ip)
	}
	testkit.Must(t, owner.Process.Kill())
	testkit.WaitFor(t, func() (bool, string) { return !isConnected(), "the interface is still there" })
}
