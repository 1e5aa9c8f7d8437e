package browser_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// nginx serves locations with TLS. The file users has ana.
func (b *bundle) nginx(port int, locations string) {
	t := b.T
	t.Helper()
	path := testtier.Program(t, "nginx", "nginx", "/usr/sbin/nginx")
	cert, address := testcert.New(t), fmt.Sprintf("127.0.0.1:%d", port)
	b.Write("users", []byte("ana:{PLAIN}password\n"))
	b.Write("nginx.conf", fmt.Appendf(nil, `daemon off; master_process off; pid pid; error_log stderr; events {}
		http { access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t;
		scgi_temp_path t; server { listen %s ssl; ssl_certificate %s; ssl_certificate_key %s; %s } }`,
		address, cert.CertFile, cert.KeyFile, locations))
	process := must(testproc.Start(filepath.Join(b.Dir, "nginx.log"), path, "-p", b.Dir, "-c", "nginx.conf"))(t)
	t.Cleanup(func() { process.Stop(syscall.SIGKILL) })
	if err := process.Await(t.Context(), func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}); err != nil {
		t.Fatal(err)
	}
}

func TestUIBehindNginx(t *testing.T) {
	testtier.Full(t) // it repeats the login and an action behind another server
	b := setup(t)
	page := b.browser()
	for _, id := range []string{"m1", "m2", "<b>m3</b>"} {
		b.send("orders-dlq", amqp091.Publishing{MessageId: id, Body: []byte(id)})
	}
	const secret, token = "0123456789abcdef", "a+lasting/token0="
	b.Write("secret", []byte(secret+"\n"))
	b.Write("token", []byte(token+"\r\n"))
	ports := must(testproc.Ports(3))(t)
	site := fmt.Sprintf("https://ops.localhost:%d", ports[0])
	named, plain := fmt.Sprintf("127.0.0.1:%d", ports[1]), fmt.Sprintf("127.0.0.1:%d", ports[2])

	// The guide's location keeps the path and replaces Host. The second location does the opposite.
	guide := must(os.ReadFile("../../../../templates/guides/ui.md"))(t)
	location := string(regexp.MustCompile(`(?s)location /redeliver/ \{.*?\}`).Find(guide))
	b.nginx(ports[0], strings.NewReplacer("127.0.0.1:8080", named, "SECRET", secret, "/etc/nginx/", "").Replace(location)+
		`location /plain/ { auth_basic redeliver; auth_basic_user_file users; proxy_set_header Host $host;
		proxy_pass http://`+plain+`/; }`)
	link := b.ui(t, "orders.json", "--allow-writes", "--listen", named, "--public-url", site+"/redeliver/",
		"--user-header", "X-Forwarded-User", "--proxy-secret-file", "secret", "--action-log", "log")
	b.Run(`dlq replay orders.json --where id=="m2" --to absent --action-log log`, 2)
	b.Run(`dlq purge orders.json --yes --where id=="m1" --action-log log`, 0)

	login := strings.Replace(site, "//", "//ana:password@", 1)
	page.do(chromedp.Navigate(login+"/redeliver/icon.svg"), chromedp.Navigate(link))
	page.click(".topics a.bad")
	page.click("#scan")
	page.shows("Scanned 2 of 2 messages")
	page.fits("shared")
	queue := must(chromedp.Run(page.ctx, chromedp.Evaluate[string]("location.hash")))(t)
	page.click("#replay")
	page.click("#confirm")
	page.shows("Replayed 2 messages")
	page.click("#close")
	page.click("#recent")
	page.click(".log summary")
	page.has(".log td .name", "ana")
	page.shows("<b>m3</b>", "2 done", "Purge", "Stopped")
	page.fits("actions")
	b.waitDepth("orders", 2)
	b.waitDepth("orders-dlq", 0)

	// A token from a file works in a new tab, also after a restart.
	for i, start := range []string{"first", "restart"} {
		t.Run(start, func(t *testing.T) {
			link := b.ui(t, "orders.json", "--listen", plain, "--public-url", site+"/plain", "--link-token-file", "token")
			if link != site+"/plain/" {
				t.Fatalf("the link is %q", link)
			}
			ctx, cancel := chromedp.NewContext(page.ctx)
			defer cancel()
			if err := chromedp.Do(ctx); err != nil {
				t.Fatal(err)
			}
			other := tab{t, ctx}
			if other.do(chromedp.Navigate(link + queue)); i == 0 {
				other.shows("ask for that link")
				other.run(fmt.Sprintf("location.hash = %q", "#token="+token))
				other.shows("Read-only")
			} else {
				other.shows("Read-only", "orders-dlq")
			}
		})
	}
}
