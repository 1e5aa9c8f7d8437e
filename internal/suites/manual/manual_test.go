package manual

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

// runner is a test that takes blocks from a page and runs them.
type runner struct {
	// test is a file under internal/.
	test string
	// blocks matches "PAGE#HEADING LANGUAGE\nCODE".
	blocks *regexp.Regexp
}

var runners = []runner{
	{"suites/tutorial/tutorial_test.go", regexp.MustCompile(`^templates/guides/tutorial.md#`)},
	{"suites/tutorial/guides_test.go", regexp.MustCompile(`/installing.md#From a clone terraform\n`)},
	{"suites/tutorial/guides_test.go", regexp.MustCompile(
		`/(rabbitmq|sqs|nats|redis|kafka).md#(Create a topic|Consume and replay|Accounts and emulators) `)},
	{"suites/tutorial/recipes_test.go", regexp.MustCompile(`/redis.md#Several services `)},
	{"suites/tutorial/recipes_test.go", regexp.MustCompile(`/dead_letters.md#Retention terraform\n`)},
	{"suites/tutorial/recipes_test.go", regexp.MustCompile(
		`/local_development.md#(Local development|Send test messages) `)},
	{"suites/tutorial/guides_test.go", regexp.MustCompile(`#(Create a topic|Consume and replay) \w+\n`)},
	{"suites/tutorial/guides_test.go", regexp.MustCompile(`/(installing.md#.*|sqs.md#Accounts.*) terraform\n`)},
	{"suites/tutorial/recipes_test.go", regexp.MustCompile(`/redis.md#Several services `)},
	{"suites/tutorial/recipes_test.go", regexp.MustCompile(`(?s)/local_development.md#.*redeliver publish`)},
	{"suites/mainjob/mainjob_test.go", regexp.MustCompile(`^README.md#.* (hcl|diff|text)\n`)},
	{"suites/nested/browser/proxy_test.go", regexp.MustCompile(`/ui.md#.* nginx\n`)},
	{"provider/modules_test.go", regexp.MustCompile(`^modules/.* hcl\n`)},
	{"provider/rmqprovider/empty_broker_test.go", regexp.MustCompile(`/least_privilege.md#.* terraform\nvariable`)},
	{"provider/natsprovider/connect_test.go", regexp.MustCompile(`/troubleshooting_nats.md#.* text\n\$JS`)},
	{"provider/redisprovider/connect_test.go", regexp.MustCompile(`/troubleshooting_redis.md#.* text\n~`)},
	{"command/consume/prometheus_test.go", regexp.MustCompile(`/alerts.md#.* yaml\nrule_files`)},
}

func (r runner) runs(b *block) bool {
	return r.blocks.MatchString(b.page + "#" + b.heading + " " + b.language + "\n" + b.code)
}

func TestEveryBlock(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	blocks := readManual(t)

	for _, r := range runners {
		if readFile(t, "internal/"+r.test) == "" || !slices.ContainsFunc(blocks, r.runs) {
			t.Errorf("%s runs no block that matches %s: update the list of runners", r.test, r.blocks)
		}
	}

	var run, onlyChecked, exempt, generated int
	var checked []*block
	for _, b := range blocks {
		switch {
		case b.isGenerated():
			generated++
		case slices.ContainsFunc(runners, func(r runner) bool { return r.runs(b) }):
			run++
			if b.isConfiguration() {
				checked = append(checked, b) // an apply does not notice unknown keys
			}
		case b.markers["unchecked"] != "":
			exempt++
		default:
			onlyChecked++
			checked = append(checked, b)
		}
	}

	check(t, checked)
	for _, b := range blocks {
		for _, fault := range b.faults {
			t.Errorf("%s:%d: %s", b.page, b.line, fault)
		}
	}
	t.Logf("%d blocks are run by other tests, %d only checked and %d exempt; %d more are generated usage and signatures",
		run, onlyChecked, exempt, generated)
}

// check records the faults of each block. Go and Terraform start once for all of them.
func check(t *testing.T, blocks []*block) {
	t.Helper()
	var goBlocks, configurations []*block

	for _, b := range blocks {
		if b.file != "" {
			b.code = readFile(t, b.file)
		}
		if strings.HasPrefix(b.page, "docs/commands/") {
			b.language = "shell"
		}

		switch b.language {
		case "go":
			goBlocks = append(goBlocks, b)
		case "hcl", "terraform":
			configurations = append(configurations, b)
		case "sh", "shell":
			checkShell(t, b, b.code)
		case "console":
			checkShell(t, b, typedLines(b.code))
		case "json":
			checkJSON(b)
		case "yaml":
			checkYAML(t, b)
		case "python":
			checkSyntax(t, b, b.code, "python3", "-c", "import ast, sys; ast.parse(sys.stdin.read())")
		default:
			b.failf("nothing checks the language %q: put <!-- unchecked: REASON --> above the block", b.language)
		}
	}

	checkGo(t, goBlocks)
	checkTerraform(t, configurations)
}
