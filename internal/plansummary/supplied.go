package plansummary

import (
	"encoding/json"
	"net/url"
	"slices"
	"strings"
)

// A sensitive variable reaches a resource without its mark through the provider block, such as in the default vhost.
// The functions of this file find those values. They compare variables with no other values, because masking a public
// value that happens to equal a secret would reveal the secret.

// providerSecrets returns the texts of the sensitive variables that the provider block may use. A text that is JSON
// also gives its fields, as jsondecode does.
func (p planFile) providerSecrets() secrets {
	references, isComplete := p.providerReferences()

	found := secrets{}
	for name, variable := range p.Configuration.Root.Variables {
		if variable.Sensitive && (!isComplete || slices.Contains(references, "var."+name)) {
			for _, leaf := range p.Variables[name].Value.leaves() {
				found.add(leaf.text)
				if json.Valid([]byte(leaf.text)) {
					found.addAll(decodeValue([]byte(leaf.text)))
				}
			}
		}
	}
	return found
}

// providerReferences returns the references in our provider blocks. isComplete is false if one of them can hide a root
// variable, as a local does.
func (p planFile) providerReferences() (references []string, isComplete bool) {
	isComplete = len(p.Configuration.Providers) > 0

	for _, config := range p.Configuration.Providers {
		if !config.isOurs() {
			continue
		}

		for _, expression := range config.Expressions {
			for _, reference := range expression.get("references").items {
				isRootVariable := config.Module == "" && strings.HasPrefix(reference.text, "var.")
				isComplete = isComplete && isRootVariable
				references = append(references, reference.text)
			}
		}
	}
	return references, isComplete
}

// addSupplied adds the values of the provider block that contain a secret.
func (m masks) addSupplied(variables secrets, resources []*resource) {
	if len(variables) == 0 {
		return
	}

	isSecret := func(text string) bool { return slices.Contains(variables.cover(text), true) }

	for _, r := range resources {
		for _, v := range r.all() {
			if group := v.get("consumer_group").text; isSecret(group) {
				m.everywhere.add(group) // it is a part of names
			}
			for _, text := range suppliedValues(v) {
				if isSecret(text) {
					m.supplied.add(text)
				}
			}
		}
	}
}

// suppliedValues returns the values of a resource that the provider block can supply, besides the consumer group.
func suppliedValues(resource value) []string {
	region, account := placeOf(resource.get("arn").text)
	manifest := decodeValue([]byte(resource.get("manifest").text))
	domain := manifest.get("work_queue").get("jetstream").get("domain").text
	texts := []string{resource.get("vhost").text, region, account, domain}

	if endpoint, err := url.Parse(resource.get("url").text); err == nil {
		texts = append(texts, endpoint.Hostname(), endpoint.Host, endpoint.Scheme+"://"+endpoint.Host)
	}
	for key, tag := range resource.get("tags_all").fields {
		if resource.get("tags").get(key).isNull() {
			texts = append(texts, key, tag.text)
		}
	}
	return texts
}

// showsSupplied reports whether a change can show one of [suppliedValues].
func (c Change) showsSupplied() bool {
	attribute, _, _ := strings.Cut(c.Setting, ".")
	return slices.Contains([]string{"vhost", "tags_all", "manifest"}, attribute) || strings.Contains(c.Old+c.New, "arn:")
}
