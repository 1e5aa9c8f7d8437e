package kafkatest

import (
	"context"
	"fmt"
	"os"
	"sync"
	"syscall"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
)

var installMu sync.Mutex

// install returns the directory of a version's jars, and creates their archive if it is missing.
func install(ctx context.Context, version string) (jars string, err error) {
	installMu.Lock()
	defer installMu.Unlock()
	if jars, err = testproc.Script(ctx, "kafka.sh", version); err != nil {
		return "", err
	}
	if _, err := os.Stat(archiveOf(jars)); err == nil {
		return jars, nil
	}
	// Java writes the archive when a node ends. Another process may be doing the same.
	written := fmt.Sprint(archiveOf(jars), ".", os.Getpid())
	c, err := startFrom(ctx, jars, Options{jvmArgs: []string{"-XX:ArchiveClassesAtExit=" + written}})
	if err != nil {
		return "", err
	}
	defer c.Close()
	_ = os.Remove(written) // the archive of the program that formats the storage
	c.nodes[0].stop(syscall.SIGTERM)
	if os.Rename(written, archiveOf(jars)) != nil { // this Java cannot write one, and ignores an empty one
		return jars, os.WriteFile(archiveOf(jars), nil, 0o600)
	}
	return jars, nil
}

// archiveOf returns the path of Java's archive of the classes that a node loads. It halves the CPU time of a start.
// Java starts without an archive that it cannot use, such as that of another Java version.
func archiveOf(jars string) string { return jars + ".jsa" }
