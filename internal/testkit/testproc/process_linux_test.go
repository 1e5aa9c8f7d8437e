package testproc

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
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
