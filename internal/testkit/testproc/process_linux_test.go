package testproc

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
)

func TestAProcessIsStoppedWhenSignalReturns(t *testing.T) {
	t.Parallel()
	p, err := Start(filepath.Join(t.TempDir(), "log"), "sleep", "600")
	if err != nil {
		t.Fatal(err)
	}
	defer p.Stop(os.Kill)
	for range 100 {
		for _, s := range []os.Signal{syscall.SIGCONT, syscall.SIGSTOP, syscall.SIGSTOP} {
			if err := p.Signal(s); err != nil {
				t.Fatal(err)
			}
		}
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
		if !strings.Contains(string(stat), ") T") {
			t.Fatalf("the process still runs: %s, %v", stat, err)
		}
	}
}

func TestAStartingProcessKeepsNoPickedPortOpen(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	var starts sync.WaitGroup
	defer starts.Wait()
	defer stop()

	for range 4 {
		starts.Go(func() {
			for ctx.Err() == nil {
				_ = exec.CommandContext(ctx, "true").Run()
			}
		})
	}

	for range 300 {
		ports, err := Ports(1)
		if err != nil {
			t.Fatal(err)
		}

		l, err := new(net.ListenConfig).Listen(ctx, "tcp4", "127.0.0.1:"+strconv.Itoa(ports[0]))
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
	}
}
