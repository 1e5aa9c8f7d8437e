package rmqops

import (
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/hcl/v2/hclwrite"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
)

func text(s string) hclwrite.Tokens { return hclwrite.TokensForValue(importconfig.Text(s)) }

func field(name string, value hclwrite.Tokens) hclwrite.ObjectAttrTokens {
	return hclwrite.ObjectAttrTokens{Name: hclwrite.TokensForIdentifier(name), Value: value}
}

func token(kind hclsyntax.TokenType, source string) *hclwrite.Token {
	return &hclwrite.Token{Type: kind, Bytes: []byte(source)}
}

// multilineList writes each element on its own line.
func multilineList(elements []hclwrite.Tokens) hclwrite.Tokens {
	out := hclwrite.Tokens{token(hclsyntax.TokenOBrack, "["), token(hclsyntax.TokenNewline, "\n")}
	for _, element := range elements {
		out = append(append(out, element...), token(hclsyntax.TokenComma, ","), token(hclsyntax.TokenNewline, "\n"))
	}
	return append(out, token(hclsyntax.TokenCBrack, "]"))
}

// inlineObject writes an object on one line.
func inlineObject(fields ...hclwrite.ObjectAttrTokens) hclwrite.Tokens {
	out := hclwrite.Tokens{token(hclsyntax.TokenOBrace, "{")}
	for i, f := range fields {
		if i > 0 {
			out = append(out, token(hclsyntax.TokenComma, ","))
		}
		out = append(append(append(out, f.Name...), token(hclsyntax.TokenEqual, "=")), f.Value...)
	}
	return append(out, token(hclsyntax.TokenCBrace, "}"))
}
