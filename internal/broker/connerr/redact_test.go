package connerr

import "testing"

func TestRedact(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`dial "amqp://ops:p@ss@host:5672/v": refused`:   `dial "amqp://[redacted]@host:5672/v": refused`,
		"proxy said: Authorization: Basic b3BzOnBhc3M=": "proxy said: Authorization: Basic [redacted]",
		"Bearer eyJhbGci.eyJzdWIi.c2ln was refused":     "Bearer [redacted] was refused",
		"x-amz-security-token:IQoJb3/+= host":           "x-amz-security-token:[redacted] host",
		"Credential=AKIA/2026/sqs, Signature=9f":        "Credential=[redacted], Signature=[redacted]",
		"open shop:hunter2@tcp(db:3306)/shop":           "open shop:[redacted]@tcp(db:3306)/shop",
		"GET /v1?api_key=abc&page=2: key=order-1":       "GET /v1?api_key=[redacted]&page=2: key=order-1",
		`{"user": "a", "password": "b c"}`:              `{"user": "a", "password": "[redacted]"}`,
		`{"e":"at postgres:\/\/shop:pw@db\/shop"}`:      `{"e":"at postgres:\/\/[redacted]@db\/shop"}`,
		`{"e":"{\"password\": \"pw\"}"}`:                `{"e":"{\"password\": \"[redacted]\"}"}`,
		"{ user: 'shop', password: 'pw' }":              "{ user: 'shop', password: '[redacted]' }",
		"at postgres://shop:ab/cd@db/shop":              "at postgres://[redacted]@db/shop",
		"GET http://api:8080/users/ada@example.com":     "GET http://api:8080/users/ada@example.com",
		`{"e": "unexpected token: '}'"}`:                `{"e": "unexpected token: '}'"}`,
		"Basic authentication failed":                   "Basic authentication failed",
		`queue "a@b" at http://host/api: no token`:      `queue "a@b" at http://host/api: no token`,
	} {
		if got := Redact(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
