package rmqops_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rmqops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/audittest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// BenchmarkAuditFile reads and audits files of several shapes. Each shape is two queues, repeated with a number for N.
func BenchmarkAuditFile(b *testing.B) {
	const shared = "exchange in topic; exchange dead topic; queue pause message-ttl=5 dlx=; bind amq.fanout pause; policy cap .* 0 max-length=9"
	for name, shape := range map[string]string{
		"topic":    "queue wN dlx=dead; bind in wN wN.*; queue fN; bind dead fN wN.#",
		"loop":     "queue aN dlx=amq.fanout key=aN; queue bN message-ttl=9000 dlx=amq.fanout key=bN",
		"policies": "queue wN queue-type=quorum; queue fN; policy pN ^wN$ 1 dlx= key=fN; policy qN ^fN$ 1 message-ttl=5",
		"plugin":   "queue wN dlx=hash key=wN; queue fN; bind hash fN 1",
		"unbound":  "queue aN dlx=; bind in aN #; queue bN dlx=dead; bind amq.headers bN; bind dead bN bN",
	} {
		for _, queues := range []int{1000, 10_000, 100_000} {
			b.Run(fmt.Sprintf("%s/%d", name, queues), func(b *testing.B) {
				statements := []string{shared, "exchange hash x-consistent-hash"}
				for i := range queues / 2 {
					statements = append(statements, strings.ReplaceAll(shape, "N", fmt.Sprint(i)))
				}
				file := audittest.Definitions(strings.Join(statements, ";"))
				for b.Loop() {
					vhosts, err := definitions.Read(strings.NewReader(file))
					if result := rmqops.AuditSnapshots(vhosts); err != nil || result.Queues != queues+1 {
						b.Fatalf("%d queues: %v", result.Queues, err)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*queues), "µs/queue")
			})
		}
	}
}
