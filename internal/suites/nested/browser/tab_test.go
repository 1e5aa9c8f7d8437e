package browser_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// browserPatience is how long one step may take on a busy machine.
const browserPatience = 2 * time.Minute

// tab is a page in headless Chromium.
type tab struct {
	t   *testing.T
	ctx context.Context
}

// browser starts Chromium, which saves downloads in the test's directory. A script error fails the test.
func (b *bundle) browser() tab {
	t := b.T
	t.Helper()
	path := testtier.Program(t, "chromium", "chromium", "google-chrome")
	ctx, cancel := chromedp.NewContext(t.Context(), chromedp.WithAllocatorOptions(
		chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU, chromedp.WindowSize(1280, 1200), chromedp.StartTimeout(browserPatience),
		chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true),
		chromedp.Flag("ignore-certificate-errors", true), // the tests sign their own certificates
	))
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("starting the browser: %v", err)
	}
	downloads := cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: b.Dir}
	if _, err := chromedp.CallBrowser(ctx, cdpbrowser.SetDownloadBehavior, downloads); err != nil {
		t.Fatal(err)
	}
	console, done := chromedp.Console(ctx), make(chan struct{})
	go func() {
		defer close(done)
		for message, err := range console {
			if err != nil {
				return
			}
			if message.IsException() {
				t.Errorf("in the page: %s", message)
			}
		}
	}()
	t.Cleanup(func() { <-done })
	return tab{t, ctx}
}

func (p tab) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, browserPatience)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		p.t.Fatal(err)
	}
}

// waitFor waits until a JavaScript expression is true.
func (p tab) waitFor(expression string) {
	p.t.Helper()
	for deadline := time.Now().Add(browserPatience); ; time.Sleep(50 * time.Millisecond) {
		ok, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool]("Boolean("+expression+")"))
		if ok {
			return
		}
		if time.Now().After(deadline) {
			text, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string]("document.body.innerText"))
			p.t.Fatalf("%s is not true (%v); the page says:\n%s", expression, err, text)
		}
	}
}

func (p tab) shows(texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		p.waitFor(fmt.Sprintf("document.body.textContent.includes(%q)", text))
	}
}

// click finds and clicks an enabled element in one step, so that a redraw cannot move it away.
func (p tab) click(selector string) {
	p.t.Helper()
	p.waitFor(fmt.Sprintf("(el => el && (el.click(), true))(document.querySelector(%q))", selector+":not(:disabled, [aria-disabled])"))
}
