package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestEveryFailureIsShownAndCounted(t *testing.T) {
	t.Parallel()
	const events = `{"Action":"output","Package":"good","Test":"TestA","Output":"a log\n"}
{"Action":"pass","Package":"good","Test":"TestA"}
{"Action":"skip","Package":"good","Test":"TestB"}
{"Action":"output","Package":"bad","Test":"TestC","Output":"=== RUN   TestC\n"}
{"Action":"output","Package":"bad","Test":"TestC","Output":"a wrong count\n"}
{"Action":"output","Package":"good","Output":"ok  \tgood\n"}
{"Action":"pass","Package":"good"}
{"Action":"fail","Package":"bad","Test":"TestC"}
{"Action":"fail","Package":"bad"}
{"Action":"output","Package":"hung","Test":"TestD","Output":"panic: test timed out\n"}
{"Action":"output","Package":"hung","Output":"FAIL\thung\n"}
{"Action":"fail","Package":"hung"}
{"Action":"build-output","Output":"undefined: x\n"}
{"Action":"fail","Package":"broken"}
no JSON
`
	var text, results strings.Builder
	packages, err := report(strings.NewReader(events), &text, &results, false)
	testkit.Must(t, err)
	if got := strings.Join(packages, " "); got != "bad broken good hung" {
		t.Errorf("the packages are %s", got)
	}
	file := filepath.Join(t.TempDir(), "results")
	testkit.Must(t, os.WriteFile(file, []byte(results.String()), 0o600))
	testkit.Must(t, summarize(file, &text))
	const want = "ok  \tgood\na wrong count\npanic: test timed out\nFAIL\thung\nundefined: x\nno JSON\n" +
		"fail bad TestC 0s a wrong count\nfail hung\nfail broken\n1 tests passed (0 of them in part), 3 failed, 1 left out"
	if text.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &text, want)
	}
}

func TestACrashAfterAPassIsShown(t *testing.T) {
	t.Parallel()
	const events = `{"Action":"output","Package":"p","Test":"TestA","Output":"a log\n"}
{"Action":"output","Package":"p","Test":"TestA","Output":"--- PASS: TestA (0.00s)\n"}
{"Action":"output","Package":"p","Test":"TestA","Output":"panic: in another test\n"}
{"Action":"pass","Package":"p","Test":"TestA"}
{"Action":"output","Package":"p","Output":"FAIL\tp\n"}
{"Action":"fail","Package":"p"}
`
	var text, results strings.Builder
	_, err := report(strings.NewReader(events), &text, &results, false)
	testkit.Must(t, err)
	if want := "panic: in another test\nFAIL\tp\n"; text.String() != want {
		t.Errorf("got %q, want %q", &text, want)
	}
}
