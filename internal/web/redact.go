package web

import (
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
)

func redactAll(texts []string) []string {
	out := make([]string, len(texts))
	for i, text := range texts {
		out[i] = connerr.Redact(text)
	}
	return out
}

// errorText is an error as the browser may see it, or "" for nil.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	return connerr.Redact(err.Error())
}
