package interop_test

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// A Deployment that violates Pod Security causes only a warning.
	applyStrictly = "kubectl apply --server-side --validate=strict --warnings-as-errors -f -"

	// failingApp fails the messages whose body is "fail".
	failingApp = `
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.send_response(500 if self.rfile.read(int(self.headers["Content-Length"])) == b"fail" else 204)
        self.end_headers()
ThreadingHTTPServer(("127.0.0.1", 8080), Handler).serve_forever()`
)

// definitions are the custom resources that the chart and the ScaledObject use, by the Go module that has them.
var definitions = map[string][]string{
	"github.com/prometheus-operator/prometheus-operator@v0.85.0": {
		"example/prometheus-operator-crd/monitoring.coreos.com_servicemonitors.yaml",
		"example/prometheus-operator-crd/monitoring.coreos.com_prometheusrules.yaml",
	},
	"github.com/kedacore/keda/v2@v2.17.2": {"config/crd/bases/keda.sh_scaledobjects.yaml"},
}

func (c *cluster) read(file string) string {
	text, err := os.ReadFile(filepath.Join(testproc.Root(), file))
	testkit.Must(c.t, err)
	return string(text)
}

// validate checks every file in a restricted namespace.
func (c *cluster) validate() {
	c.run("kubectl create namespace shop", "")
	c.run("kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted "+
		"pod-security.kubernetes.io/warn=restricted", "")
	for module, files := range definitions {
		var download struct{ Dir string }
		cmd := exec.CommandContext(c.t.Context(), "go", "mod", "download", "-json", module)
		cmd.Dir = c.dir
		out, err := cmd.Output()
		testkit.Must(c.t, errors.Join(err, json.Unmarshal(out, &download)))
		for _, file := range files {
			c.run("kubectl create -f "+filepath.Join(download.Dir, file), "")
		}
	}
	c.run("kubectl wait --for=condition=Established crd --all", "")
	const check = applyStrictly + " --dry-run=server"
	c.run(check, c.read("monitoring/scaledobject.yml"))
	for _, values := range []string{
		"--set image=redeliver,page.enabled=false,exporter.args={--redis}",
		"-f examples/kubernetes/values.yaml",
		"-f examples/kubernetes/values.yaml --set serviceMonitor.enabled=true,rules.enabled=true,dashboard.enabled=true," +
			"page.allowWrites=true,page.publicURL=https://ops.example.com/,podLabels.team=1," +
			"exporter.podAnnotations.scrape=true,env.POD.valueFrom.fieldRef.fieldPath=metadata.name",
	} {
		c.run("helm lint --strict monitoring "+values, "")
		c.run(check, c.run("helm template redeliver ./monitoring "+values, ""))
	}
	asRoot := strings.Replace(c.read("examples/kubernetes/orders.yaml"), "runAsNonRoot: true, ", "", 1)
	if _, err := c.try(check, asRoot); err == nil {
		c.t.Error("the namespace accepts a pod that may run as root")
	}
}

// update stores a manifest, gives every user and token a new secret, and updates the pods' files.
func (c *cluster) update(b *rmqtest.Broker, manifest string) (secret string) {
	put := func(object, input string) {
		c.run(applyStrictly, c.run("kubectl create "+object+" --dry-run=client -o json", input))
	}
	put("configmap orders-manifest --from-file=orders.json=/dev/stdin", manifest)
	m, err := redeliver.ParseManifest([]byte(manifest))
	testkit.Must(c.t, err)
	secret = rand.Text()
	for user, role := range map[string]topology.AccessRole{
		"orders": topology.AccessConsumer, "operator": topology.AccessOperator, "monitor": "",
	} {
		p, _ := rmqtopology.Permissions(topology.ManifestOf(m), role) // the monitor gets none
		rmqtest.Request(c.t, b, "PUT", "/api/users/"+user, map[string]string{"password": secret, "tags": "management"})
		rmqtest.Request(c.t, b, "PUT", "/api/permissions/"+url.PathEscape(topology.ManifestOf(m).VHost)+"/"+user,
			map[string]string{"configure": "^$", "write": cmp.Or(p.Write, "^$"), "read": cmp.Or(p.Read, "^$")})
		put("secret generic "+user+" --from-env-file=/dev/stdin",
			fmt.Sprintf("password=%s\nlink-token=%[1]s\naction-token=%[1]s", secret))
	}
	for _, p := range c.pods {
		p.mount()
	}
	return secret
}

// TestKubernetes deploys examples/kubernetes and the chart.
func TestKubernetes(t *testing.T) {
	bin := os.Getenv("REDELIVER_TEST_KUBERNETES")
	if bin == "" {
		t.Skip("no REDELIVER_TEST_KUBERNETES: run make test-full PARTS=kubernetes")
	}
	t.Parallel()
	c := startCluster(t, bin)
	c.validate()
	c.image, c.config = unpackImage(t)
	hosts := testnet.Hosts(t, 5)
	b := rmqtest.Cluster(t, 1, rmqtest.Options{Partitionable: true, Hosts: hosts[:1]})[0]
	vhost, cli := rmqtest.VHost(t, b), tftest.NewCLI(t, "")
	cli.Write("main.tf", c.read("examples/kubernetes/main.tf"))
	cli.Setenv("REDELIVER_RABBITMQ_ENDPOINTS="+b.ManagementURL(), "REDELIVER_RABBITMQ_VHOST="+vhost,
		"REDELIVER_RABBITMQ_USERNAME="+b.Username(), "REDELIVER_RABBITMQ_PASSWORD="+b.Password(),
		"REDELIVER_RABBITMQ_AMQP_ENDPOINTS=amqp://"+b.Address())
	apply := func() (login string) {
		cli.Apply()
		return "-HAuthorization: Bearer " + c.update(b, cli.Must("output", "-raw", "manifest"))
	}
	login := apply()
	addresses := strings.NewReplacer("http://rabbitmq:15672", b.ManagementURL(), "rabbitmq:5672", b.Address())
	c.run(applyStrictly, addresses.Replace(c.read("examples/kubernetes/orders.yaml")))
	c.run("helm install redeliver ./monitoring -f -", addresses.Replace(c.read("examples/kubernetes/values.yaml")))
	for _, host := range hosts[1:3] {
		c.hosts += host.IP() + " orders-replicas\n"
		serve(t, host.Command("python3", "-c", failingApp)...)
		c.start("orders", host)
	}
	status, page := c.start("redeliver-status", hosts[3]), c.start("redeliver-ui", hosts[4])
	if _, err := new(net.Dialer).DialContext(t.Context(), "tcp", hosts[4].IP()+":8080"); err == nil {
		t.Error("other pods can reach the page")
	}

	for _, body := range []string{"ok", "fail"} {
		rmqtest.Publish(t, b, vhost, "", "orders", slices.Repeat([]amqp091.Publishing{{Body: []byte(body)}}, 10)...)
	}
	status.await("/backlog/orders", `"unsettled":10\b`)
	id := page.await("/api/overview", `"id":"(\w+)"`, login)
	job := `{"topic": "` + id + `", "role": "waiting", "action": "summary"}`
	page.await("/api/jobs/"+page.await("/api/jobs", `"id":"(\w+)"`, login, "--json", job), `"count":10,"failed`, login)

	for _, action := range []string{"pause", "resume"} {
		out, _ := page.curl("/api/topics/"+id+"/"+action, login, "--json", "{}")
		tftest.Expect(t, out, `"complete":true`)
	}

	cli.Edit("= false", "= true")
	login = apply()
	for _, replica := range c.pods[:2] {
		replica.await("/readyz", `"paused":true`)
	}
	status.await("/metrics", `redeliver_topic_paused\{.*\} 1`)
	page.await("/api/topics/"+id, `"paused":true`, login)
	rmqtest.WaitDepth(t, b, vhost, "orders", 10)

	cli.Edit("= true", "= false")
	apply()
	rmqtest.WaitDepth(t, b, vhost, "orders", 0)
}
