package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// resultsOf returns a file with the results of these events. "M" stands for the module.
func resultsOf(t *testing.T, events string) string {
	t.Helper()
	var text, results strings.Builder
	_, err := report(strings.NewReader(strings.ReplaceAll(events, `"M`, `"`+module)), &text, &results, false)
	testkit.Must(t, err)

	file := filepath.Join(t.TempDir(), "results")
	testkit.Must(t, os.WriteFile(file, []byte(results.String()), 0o600))
	return file
}

func TestOnlyFinishedTestsAreNotRepeated(t *testing.T) {
	t.Parallel()
	file := resultsOf(t, `{"Action":"pass","Package":"M/done","Test":"TestA"}
{"Action":"pass","Package":"M/mixed","Test":"TestB"}
{"Action":"pass","Package":"M/mixed","Test":"TestA/a"}
{"Action":"pass","Package":"M/mixed","Test":"TestA"}
{"Action":"skip","Package":"M/mixed","Test":"TestSkipped"}
{"Action":"fail","Package":"M/mixed","Test":"TestFailed"}
{"Action":"pass","Package":"M/mixed","Test":"TestPart/a"}
{"Action":"skip","Package":"M/mixed","Test":"TestPart/b"}
{"Action":"pass","Package":"M/mixed","Test":"TestPart"}
{"Action":"attr","Package":"M/broker","Test":"TestA/rabbitmq","Key":"needs","Value":"RabbitMQ"}
{"Action":"pass","Package":"M/broker","Test":"TestA/rabbitmq"}
{"Action":"pass","Package":"M/broker","Test":"TestA"}
{"Action":"pass","Package":"M/crashed","Test":"TestA"}
{"Action":"fail","Package":"M/crashed"}
`)

	var jobs strings.Builder
	testkit.Must(t, listTodo(file, strings.NewReader("./done\n./mixed\n./broker\n./crashed\n./new\n"), &jobs))

	const want = "./mixed -skip=^(TestA|TestB)$\n./broker\n./crashed -skip=^(TestA)$\n./new\n"
	if jobs.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &jobs, want)
	}
}

func TestMissingToolsAreNamedOnce(t *testing.T) {
	t.Parallel()
	file := resultsOf(t, `{"Action":"attr","Package":"M","Test":"TestA","Key":"missing","Value":"nginx is missing"}
{"Action":"skip","Package":"M","Test":"TestA"}
{"Action":"attr","Package":"M","Test":"TestB","Key":"missing","Value":"nginx is missing"}
{"Action":"skip","Package":"M","Test":"TestB"}
`)

	var text strings.Builder
	testkit.Must(t, summarize(file, &text))

	const want = "2 left out because nginx is missing\n0 tests passed (0 of them in part), 0 failed, 2 left out"
	if text.String() != want {
		t.Errorf("got %q, want %q", &text, want)
	}
}
