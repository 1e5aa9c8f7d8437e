// Command benchtables writes docs/performance.md, its chart and the README's headlines from the results in bench/.
// Their text is in the templates beside this file.
package main

//go:generate go run . ../../..

import (
	"embed"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"text/template"
)

//go:embed *.tmpl
var templateFiles embed.FS

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: benchtables REPOSITORY")
	}
	if err := generate(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func generate(root string) error {
	measured, err := loadResults(os.DirFS(filepath.Join(root, "bench")))
	if err != nil {
		return err
	}

	for _, name := range []string{"performance.md", "network.svg"} {
		text, err := render(name, measured)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(root, "docs", name), []byte(text), 0o644); err != nil {
			return err
		}
	}

	headlines, err := render("headlines.md", measured)
	if err != nil {
		return err
	}
	return replaceSection(filepath.Join(root, "README.md"), "## Performance", headlines)
}

func render(name string, measured results) (string, error) {
	functions := template.FuncMap{
		"list":    func(items ...string) []string { return items },
		"lower":   strings.ToLower,
		"number":  formatNumber,
		"ratio":   func(ratio float64) string { return fmt.Sprintf("%.2f", ratio) },
		"div":     func(a, b float64) float64 { return a / b },
		"figure":  measured.figure,
		"highest": measured.highest,
		"network": measured.network,
		"waiting": measured.waiting,
		"deploy":  measured.deploy,
		"count":   formatCount,
	}
	page, err := template.New(name+".tmpl").Funcs(functions).ParseFS(templateFiles, name+".tmpl")
	if err != nil {
		return "", err
	}

	var text strings.Builder
	err = page.Execute(&text, measured)
	return text.String(), err
}

// replaceSection replaces the text between a heading and the next one of the second level.
func replaceSection(path, heading, text string) error {
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	before, rest, _ := strings.Cut(string(page), "\n"+heading+"\n")
	_, after, found := strings.Cut(rest, "\n## ")
	if !found {
		return fmt.Errorf("%s needs the heading %q, and another after it", path, heading)
	}

	return os.WriteFile(path, fmt.Appendf(nil, "%s\n%s\n\n%s\n## %s", before, heading, text, after), 0o644)
}
