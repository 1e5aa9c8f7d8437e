package dev

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// program is a command line that tries to reach a broker once.
type program struct {
	name, line string
	// waits is what the program prints if it takes the failure for transient.
	waits string
}

var (
	devUp = program{"dev up", "dev up a --allow-remote --wait-for-broker 0s", "not ready within"}
	// The sidecar logs in while it waits for its application, and then calls the library's Open.
	login   = program{"login", "consume a --url http://NOAPP", "will try again"}
	consume = program{"consume", "consume a --url APP --wait-for-broker 1ns", "after waiting"}
	export  = program{"exporter", "status a --listen 127.0.0.1:0", "the poll failed"}
	// The library's OpenPublisher does not wait. Its error tells the caller to.
	publish = program{"publish", "publish a --body x", "the broker is not reachable"}
)

// busy limits the programs that use the processor at the same time. A program that has run for a second is asleep in a
// retry or a timeout, and no longer counts.
var busy = make(chan struct{}, runtime.GOMAXPROCS(0))

// try runs a program against an address, and returns its output and whether it would wait.
func (p program) try(t *testing.T, c client, scheme, address string, env ...string) (out string, waits bool) {
	t.Helper()
	busy <- struct{}{}
	release := sync.OnceFunc(func() { <-busy })
	defer release()
	time.AfterFunc(time.Second, release)
	f := newFixture(t, address, "hunter2", append(c.env(scheme, address), env...)...)
	f.save("a", c.spec)
	app := httptest.NewServer(http.NotFoundHandler())
	defer app.Close()
	cmd := f.Command(strings.NewReplacer("NOAPP", refusing(t), "APP", app.URL).Replace(p.line))
	stderr, err := cmd.StderrPipe()
	f.Must(err)
	f.Must(cmd.Start())
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		out += lines.Text() + "\n"
		if waits = strings.Contains(out, p.waits); waits && (p == login || p == export) {
			_ = cmd.Process.Kill()
		}
	}
	wasKilled := waits && (p == login || p == export)
	if _ = cmd.Wait(); cmd.ProcessState.ExitCode() != 2 && !wasKilled || strings.Contains(out, "hunter2") {
		t.Errorf("%v, want exit code 2 and no password:\n%s", cmd.ProcessState, out)
	}
	return out, waits
}

func (p program) wantWait(t *testing.T, c client, scheme, address string) {
	t.Helper()
	if out, waits := p.try(t, c, scheme, address); !waits {
		t.Errorf("it does not wait:\n%s", out)
	}
}

func (p program) wantFailure(t *testing.T, c client, scheme, address, pattern string, env ...string) {
	t.Helper()
	if out, waits := p.try(t, c, scheme, address, env...); waits || !regexp.MustCompile(pattern).MatchString(out) {
		t.Errorf("want %q at once:\n%s", pattern, out)
	}
}

// each runs a test for each client and those of its programs that are listed. [busy] limits them instead of
// -parallel, because some sleep for seconds.
func each(t *testing.T, programs []program, test func(*testing.T, client, program)) {
	t.Helper()
	var running sync.WaitGroup
	defer running.Wait()
	for name, c := range clients() {
		for _, p := range programs {
			if isAdmin := p == devUp || p == export; isAdmin && !c.lacksDevUp || !isAdmin && !c.onlyDevUp {
				running.Go(func() { t.Run(name+"/"+p.name, func(t *testing.T) { test(t, c, p) }) })
			}
		}
	}
}

// listen returns the address of a port that calls serve for each connection, and then closes the connection.
func listen(t *testing.T, serve func(*net.TCPConn)) string {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testkit.Must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.AcceptTCP(); err == nil; conn, err = l.AcceptTCP() {
			go func() {
				defer conn.Close()
				serve(conn)
			}()
		}
	}()
	return l.Addr().String()
}

func refusing(t *testing.T) string {
	t.Helper()
	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	return fmt.Sprint("127.0.0.1:", ports[0])
}

func read(conn net.Conn, bytes int) { _, _ = conn.Read(make([]byte, bytes)) }

// startOfServerHello is a TLS record that lacks most of its 122 bytes.
const startOfServerHello = "\x16\x03\x03\x00\x7a\x02\x00"

// brokenPorts are the ways in which a container's port ends connections until its broker listens. greeting is what a
// client must receive before it sends anything, and half is the start of an answer.
var brokenPorts = map[string]func(conn *net.TCPConn, greeting, half string){
	"closes": func(*net.TCPConn, string, string) {},
	"resets": func(conn *net.TCPConn, _, _ string) { _ = conn.SetLinger(0) },
	"reads a byte and resets": func(conn *net.TCPConn, greeting, _ string) {
		_, _ = io.WriteString(conn, greeting)
		read(conn, 1)
		_ = conn.SetLinger(0)
	},
	"reads all and closes": func(conn *net.TCPConn, greeting, _ string) { answer(conn, greeting, "") },
	"answers half":         answer,
}

// answer answers a client's first request, and closes the connection without a reset.
func answer(conn *net.TCPConn, greeting, text string) {
	_, _ = io.WriteString(conn, greeting)
	read(conn, 1<<16)
	_, _ = io.WriteString(conn, text)
	_ = conn.CloseWrite()
	_, _ = io.Copy(io.Discard, conn)
}

func TestABrokenPortIsTransient(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	each(t, []program{devUp, consume}, func(t *testing.T, c client, p program) {
		var running sync.WaitGroup
		defer running.Wait()
		for name, serve := range brokenPorts {
			running.Go(func() {
				t.Run(name, func(t *testing.T) {
					p.wantWait(t, c, c.plain, listen(t, func(conn *net.TCPConn) { serve(conn, c.greeting, c.half) }))
				})
				t.Run(name+" in TLS", func(t *testing.T) {
					p.wantWait(t, c, c.tls, listen(t, func(conn *net.TCPConn) { serve(conn, c.tlsGreeting, startOfServerHello) }))
				})
			})
		}
	})
}

func TestAMissingPortOrNameIsTransient(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	each(t, []program{devUp, export, login, consume, publish}, func(t *testing.T, c client, p program) {
		p.wantWait(t, c, c.plain, refusing(t))
		p.wantWait(t, c, c.plain, strings.Replace(refusing(t), "127.0.0.1", unknownHost, 1))
	})
}

// This takes as long as the clients' timeouts.
func TestASilentPortIsTransient(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	each(t, []program{devUp, consume}, func(t *testing.T, c client, p program) {
		silent := listen(t, func(conn *net.TCPConn) { _, _ = io.Copy(io.Discard, conn) })
		var running sync.WaitGroup
		for _, scheme := range []string{c.plain, c.tls} {
			running.Go(func() { t.Run(scheme, func(t *testing.T) { p.wantWait(t, c, scheme, silent) }) })
		}
		running.Wait()
	})
}

func TestAStartingBrokersAnswerIsTransient(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	each(t, []program{devUp, export, consume}, func(t *testing.T, c client, p program) {
		for name, serve := range c.starting {
			t.Run(name, func(t *testing.T) { p.wantWait(t, c, c.plain, listen(t, serve)) })
		}
	})
}

func TestARefusalIsFinal(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	each(t, []program{devUp, export, consume}, func(t *testing.T, c client, p program) {
		for says, serve := range c.refusals {
			if p == export && (says == "AccessDenied" || says == "NOPERM") {
				continue // the exporter reports a missing permission, and goes on
			}
			t.Run(says, func(t *testing.T) { p.wantFailure(t, c, c.plain, listen(t, serve), says) })
		}
	})
}

func TestAWrongSettingIsFinal(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	pair := testcert.New(t)
	each(t, []program{devUp, login, consume}, func(t *testing.T, c client, p program) {
		withTLS := func(clientAuth tls.ClientAuthType) string {
			return listen(t, func(conn *net.TCPConn) {
				_, _ = io.WriteString(conn, c.tlsGreeting)
				read(tls.Server(conn, &tls.Config{Certificates: pair.Client.Certificates, ClientAuth: clientAuth}), 1)
				_, _ = io.Copy(io.Discard, conn) // a reset could overtake the alert
			})
		}
		for says, serve := range c.unusable {
			p.wantFailure(t, c, c.plain, listen(t, serve), says)
		}
		p.wantFailure(t, c, c.tls, withTLS(tls.NoClientCert), "certificate")
		p.wantFailure(t, c, c.tls, withTLS(tls.RequireAnyClientCert), "certificate", c.caVariable+"="+pair.CertFile)
		notTLS := listen(t, func(conn *net.TCPConn) { answer(conn, c.greeting, "this is not TLS\r\n") })
		p.wantFailure(t, c, c.tls, notTLS, "TLS|secure connection")
		p.wantFailure(t, c, c.plain, "127.0.0.1:port", "(?i)invalid|parse uri|not a (valid )?URL|a URL such as")
		p.wantFailure(t, c, c.plain, "127.0.0.1:99999", "(?i)invalid|parse uri|not a (valid )?URL|a URL such as")
	})
}

func TestAnInterruptEndsTheWait(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	each(t, []program{devUp}, func(t *testing.T, c client, _ program) {
		f := newFixture(t, "", "hunter2", c.env(c.plain, refusing(t))...)
		f.save("a", c.spec)
		cmd := f.Command("dev up a --wait-for-broker 1h")
		stderr, err := cmd.StderrPipe()
		f.Must(err)
		f.Must(cmd.Start())
		lines, line := bufio.NewReader(stderr), lookedUp
		for strings.HasPrefix(line, lookedUp) { // some versions of go-redis resolve a placeholder for Sentinel
			line, _ = lines.ReadString('\n')
		}
		f.Must(cmd.Process.Signal(os.Interrupt))
		rest, _ := io.ReadAll(lines)
		_ = cmd.Wait()
		if !strings.HasPrefix(line, "Waiting up to 1h") || !regexp.MustCompile("interrupted|canceled").Match(rest) ||
			cmd.ProcessState.ExitCode() != 2 {
			t.Errorf("%v: %s%s", cmd.ProcessState, line, rest)
		}
	})
}
