package browser_test

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/chromedp/chromedp"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// axeFile is axe-core, which is installed with the tests' other npm packages.
const axeFile = "../../../testkit/sqstest/npm/node_modules/axe-core/axe.min.js"

// screenFaults lists what scrolls sideways, and what breaks a rule of WCAG 2.1 AA.
const screenFaults = `axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa'], resultTypes: ['violations'] })
	.then(({ violations }) => [
		...violations.map(({ id, nodes: [first] }) => [id, first.html, first.failureSummary].join(': ')),
		...[...document.querySelectorAll('html, dialog, .scroll, .panel, .message')]
			.filter((el) => el.scrollWidth > el.clientWidth).map((el) => 'too wide: ' + el.outerHTML.slice(0, 60)),
	])`

// fits checks the view on a dark phone and a light desktop, in the release gate. It saves pictures in
// REDELIVER_TEST_PICTURES.
func (p tab) fits(name string) {
	p.t.Helper()
	if !testtier.IsFull() {
		return
	}

	if !must(chromedp.Run(p.ctx, chromedp.Evaluate[bool]("'axe' in window")))(p.t) {
		if err := sqstest.Install(p.ctx); err != nil {
			p.t.Fatal(err)
		}
		p.run(string(must(os.ReadFile(axeFile))(p.t)))
	}
	for _, screen := range []struct {
		width  int64
		scheme string
	}{{390, "dark"}, {1280, "light"}} {
		p.do(chromedp.EmulateViewport(screen.width, 900))
		p.run(fmt.Sprintf("document.documentElement.style.colorScheme = %q", screen.scheme))
		if dir := os.Getenv("REDELIVER_TEST_PICTURES"); dir != "" {
			picture := must(chromedp.Run(p.ctx, chromedp.FullScreenshot(100)))(p.t)
			file := filepath.Join(dir, fmt.Sprintf("ui-%s-%d.png", name, screen.width))
			if err := os.WriteFile(file, picture, 0o600); err != nil {
				p.t.Error(err)
			}
		}
		check := chromedp.Evaluate[[]string](screenFaults, chromedp.EvalAwaitPromise)
		for _, fault := range must(chromedp.Run(p.ctx, check))(p.t) {
			p.t.Errorf("the view %q at %d px: %s", name, screen.width, fault)
		}
	}
}
