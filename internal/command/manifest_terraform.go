package command

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// A Terraform state contains secrets. The results and errors of this file's functions therefore contain only manifests,
// and the addresses of resources and outputs.

// source is one manifest in a file, not yet decoded.
type source struct {
	file string
	// address is the address of the Terraform resource or output that holds the manifest, if any.
	address string
	text    []byte
	// err says why there is no text.
	err error
}

// terraformJSON is a state file, or the output of "terraform show -json" for a state or a saved plan.
type terraformJSON struct {
	Version       int             `json:"version"`
	Resources     []stateResource `json:"resources"`
	Outputs       outputValues    `json:"outputs"`
	Values        showValues      `json:"values"`
	PlannedValues showValues      `json:"planned_values"`
}

type outputValues map[string]struct {
	Value json.RawMessage `json:"value"`
}

type stateResource struct {
	resourceKind
	Module    string `json:"module"`
	Name      string `json:"name"`
	Instances []struct {
		IndexKey   json.RawMessage    `json:"index_key"`
		Deposed    string             `json:"deposed"`
		Attributes resourceAttributes `json:"attributes"`
	} `json:"instances"`
}

// showValues is the "values" or "planned_values" object of "terraform show -json".
type showValues struct {
	Outputs    outputValues `json:"outputs"`
	RootModule showModule   `json:"root_module"`
}

type showModule struct {
	Resources []struct {
		resourceKind
		Address    string             `json:"address"`
		DeposedKey string             `json:"deposed_key"`
		Values     resourceAttributes `json:"values"`
	} `json:"resources"`
	ChildModules []showModule `json:"child_modules"`
}

type resourceKind struct {
	Mode string `json:"mode"`
	Type string `json:"type"`
}

func (k resourceKind) isTopic() bool {
	return k.Mode == "managed" && strings.HasPrefix(k.Type, "redeliver_") && strings.HasSuffix(k.Type, "_topic")
}

type resourceAttributes struct {
	// Manifest is raw because other providers have attributes of this name that are not strings.
	Manifest json.RawMessage `json:"manifest"`
}

func (r resourceAttributes) source(address string) source {
	var text string
	if json.Unmarshal(r.Manifest, &text) != nil || text == "" {
		return source{address: address, err: errors.New(`the manifest is not known yet: run "terraform apply" first`)}
	}
	return source{address: address, text: []byte(text)}
}

// findManifests returns the manifests in a file, at least one. If the file is not Terraform's JSON, the result is the
// file itself, so that the manifest decoder reports what is wrong with it.
func findManifests(raw []byte) ([]source, error) {
	if bytes.HasPrefix(raw, []byte("PK\x03\x04")) {
		return nil, errors.New(`this is a zip file, such as a saved plan: pass the output of "terraform show -json PLAN" instead`)
	}
	text, err := topology.DecodeText(raw)
	if err != nil {
		return nil, err
	}
	// Terraform prints a single manifest as a quoted string or a heredoc.
	if trimmed := bytes.TrimSpace(text); len(trimmed) == 0 || trimmed[0] == '"' || trimmed[0] == '<' {
		return []source{{text: text}}, nil
	}
	if err := topology.CheckSyntax(text); err != nil {
		return nil, fmt.Errorf("%w; %s", err, topology.HowToSaveManifest)
	}
	var topLevel map[string]jsonKind
	// Ignore the error for a JSON array, which leaves topLevel empty.
	_ = json.Unmarshal(text, &topLevel)
	var sources []source
	switch {
	case topLevel["encrypted_data"] == '"':
		return nil, errors.New(`the state is encrypted: pass the output of "tofu show -json" instead`)
	case topLevel["terraform_version"] == '"' || topLevel["format_version"] == '"':
		return manifestsInState(text)
	case topLevel["fingerprint"] == '"':
		// The file is one manifest.
	case areOutputs(text):
		var outputs outputValues
		_ = json.Unmarshal(text, &outputs) // areOutputs checked the shape
		sources = outputs.sources()
		if len(sources) == 0 {
			return nil, errors.New(`no output contains a manifest: add one for the topic's manifest attribute, or pass the output of "terraform show -json"`)
		}
	default:
		sources = manifestsInValue("", text)
	}
	if len(sources) == 0 {
		return []source{{text: text}}, nil
	}
	return sources, nil
}

// jsonKind is the first character of a JSON value.
type jsonKind byte

func (k *jsonKind) UnmarshalJSON(value []byte) error {
	*k = jsonKind(value[0])
	return nil
}

// areOutputs reports whether text is the output of "terraform output -json".
func areOutputs(text []byte) bool {
	var outputs map[string]struct {
		Sensitive *bool `json:"sensitive"`
	}
	if json.Unmarshal(text, &outputs) != nil {
		return false
	}
	for _, output := range outputs {
		if output.Sensitive == nil {
			return false
		}
	}
	return true
}

func manifestsInState(text []byte) ([]source, error) {
	var doc terraformJSON
	if json.Unmarshal(text, &doc) != nil || doc.Version != 0 && doc.Version != 4 {
		return nil, errors.New(`the state has an unknown format: pass the output of "terraform show -json" instead`)
	}
	var sources []source
	for _, r := range doc.Resources {
		sources = append(sources, r.sources()...)
	}
	sources = slices.Concat(sources, doc.Values.RootModule.sources(), doc.PlannedValues.RootModule.sources())
	slices.SortStableFunc(sources, func(a, b source) int { return strings.Compare(a.address, b.address) })
	sources = slices.Concat(sources, doc.Outputs.sources(), doc.Values.Outputs.sources(),
		doc.PlannedValues.Outputs.sources())
	if len(sources) == 0 {
		return nil, errors.New(`the state has no topic and no output with a manifest: check the directory and workspace, or run "terraform apply" first`)
	}
	return sources, nil
}

func (r stateResource) sources() (sources []source) {
	for _, instance := range r.Instances {
		if !r.isTopic() || instance.Deposed != "" {
			continue
		}
		address := strings.TrimPrefix(r.Module+"."+r.Type+"."+r.Name, ".")
		if key := string(instance.IndexKey); key != "" {
			var name string
			if json.Unmarshal(instance.IndexKey, &name) == nil {
				// Quote the key again, because JSON escapes more characters than a Terraform address does.
				key = fmt.Sprintf("%q", name)
			}
			address += "[" + key + "]"
		}
		sources = append(sources, instance.Attributes.source(address))
	}
	return sources
}

func (m showModule) sources() (sources []source) {
	for _, r := range m.Resources {
		if r.isTopic() && r.DeposedKey == "" {
			sources = append(sources, r.Values.source(r.Address))
		}
	}
	for _, child := range m.ChildModules {
		sources = append(sources, child.sources()...)
	}
	return sources
}

func (o outputValues) sources() (sources []source) {
	for _, name := range slices.Sorted(maps.Keys(o)) {
		sources = append(sources, manifestsInValue("output."+name, o[name].Value)...)
	}
	return sources
}

// manifestsInValue finds the manifests at any depth of an output's value. If there are several, their addresses end in
// a number and not in a map key, because the keys of a sensitive map are sensitive too.
func manifestsInValue(address string, text []byte) (sources []source) {
	texts := manifestTexts(text)
	for i, text := range texts {
		s := source{address: address, text: text}
		if len(texts) > 1 {
			s.address = fmt.Sprintf("%s#%d", cmp.Or(address, "output"), i+1)
		}
		sources = append(sources, s)
	}
	return sources
}

// manifestTexts returns the manifests inside a JSON value. It reads token by token, because a decoded value can take
// twenty times the memory of its text.
func manifestTexts(text []byte) (texts [][]byte) {
	if !bytes.Contains(text, []byte("work_queue")) || !bytes.Contains(text, []byte("fingerprint")) || !json.Valid(text) {
		return nil
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	var walk func() json.Token // reads one value and returns its first token
	walk = func() json.Token {
		firstToken, _ := dec.Token()
		if value, ok := firstToken.(string); ok && looksLikeManifest(value) {
			texts = append(texts, []byte(value))
		}
		if _, isContainer := firstToken.(json.Delim); !isContainer {
			return firstToken
		}
		start, countBefore := dec.InputOffset()-1, len(texts)
		var hasFingerprint, hasQueue bool
		for dec.More() {
			var key json.Token
			if firstToken == json.Delim('{') {
				key, _ = dec.Token()
			}
			value := walk()
			_, isText := value.(string)
			hasFingerprint = hasFingerprint || key == "fingerprint" && isText
			hasQueue = hasQueue || key == "work_queue" && value == json.Delim('{')
		}
		_, _ = dec.Token()
		if hasFingerprint && hasQueue { // a manifest as an object, from Terraform's jsondecode
			texts = append(texts[:countBefore], text[start:dec.InputOffset()])
		}
		return firstToken
	}
	walk()
	return texts
}

// looksLikeManifest reports whether a string seems to be a manifest's JSON. It accepts a manifest with a syntax error,
// so that the error is reported and the manifest is not silently skipped.
func looksLikeManifest(text string) bool {
	if !strings.Contains(text, `"work_queue"`) || !strings.Contains(text, `"fingerprint"`) {
		return false
	}
	var keys map[string]jsonKind
	if json.Unmarshal([]byte(text), &keys) == nil {
		return keys["fingerprint"] == '"' && keys["work_queue"] == '{'
	}
	return strings.HasPrefix(text, "{")
}
