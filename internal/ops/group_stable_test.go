package ops

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// errorParts has something for each pattern that reads an error. % stands for a number, and ~ for hexadecimal digits.
var errorParts = []string{
	"processing order %", "charging the customer", "status %", "status=404", "answered 503", "404 Not Found", "errno %",
	"zip code %", "% ms", "% items", "E1042", "ORA-00942", "-%.%", "10.0.%.%:5432", "~~-~-~-~-~~~", "~~~", "deadbeefcafe",
	"defaced", "xDEADBEEF", "\u212a%", "user%@example.com", "anna.b@example.com", "@", "customer Smith not found",
	"user 'bob'", "tenant=acme", "for customer müller", "cus_NffrFeUfNVzHib", "KeyError: 'sku'", `column "total"`,
	`"v%"`, `"a"`, `"b"`, `"c"`, `"d"`, `"e"`, "(left)", "[x y]", "={a b}", "‘it’s’", "«so»", "b'raw'", "EOF",
	"not found", "permission denied", "invalid syntax", "connection refused",
	`Get "https://u:p@api%.example.com:8443/v1"`,
	"http://billing/x", "lookup db.internal on 10.0.0.2:53", "lookup cache: no such host",
	"dial tcp 10.0.3.%:5432: connect",
	"read tcp4 10.0.0.1:%->10.0.0.2:443: reset", "write unix /run/x.sock: broken pipe", "read udp [::1]:53: timeout",
	"to broker:9092", "ECONNREFUSED 127.0.0.1:6379", "ETIMEDOUT db:5432", "main.func2 at main.go:%)",
	"password=hunter%", "PWD='x'", "X-Api-Key: ~", "x-amz-security-token: ~", `{"Token": "~"}`, "{secret: '~'}",
	"?key=~", "sig=~", "Signature=~", "credential=~", "passwd=~", "access_key=~", "Bearer ~~~", "Basic authentication",
	"root:~@tcp(db)/x", "java.io.IOException", "ValueError", "\nCaused by: java.net.SocketException", "Caused by:x",
	"\n\tat com.shop.Orders.handle(Orders.java:%)", "\n\tat x", "\n\t... % more", "\n   --- End of stack trace ---\n",
	"\n    at run (/app/x.js:%:%)\n", "\n  [cause]: Error", " ---> System.TimeoutException", "; nested exception is x.Y",
	" ---> (Inner Exception #0) A.B", "Traceback (most recent call last):\n  File \"a.py\", line %\n", "\nStack trace:\n",
	"\nThe above exception was the direct cause of the following exception:\n", "\nNext App\\DomainException",
	"\nDuring handling of the above exception, another exception occurred:\n", "\n#0 {main}", "\n  from a.rb:%:in `x'",
	"\ngoroutine % [running]:\nmain.f()\n\t/app/main.go:%\n", "Listener method 'x' threw exception", "Listener failed",
	"a.ListenerExecutionFailedException", "System.AggregateException", "\xff", "注文 %", "\t",
}

func randomError(r *rand.Rand) string {
	separators := []string{": ", ": ", " ", " ", "; ", ", ", ""}

	var text strings.Builder
	for i := range 1 + r.IntN(7) {
		if i > 0 {
			text.WriteString(separators[r.IntN(len(separators))])
		}
		for _, c := range []byte(errorParts[r.IntN(len(errorParts))]) {
			switch c {
			case '%':
				fmt.Fprint(&text, r.IntN(10<<r.IntN(24)))
			case '~':
				fmt.Fprintf(&text, "%04x", r.IntN(1<<16))
			default:
				text.WriteByte(c)
			}
		}
	}
	return text.String()
}

// Users keep group ids in scripts and tickets. The digests were taken with the plain patterns, without any shortcut or
// cache. Change one only if the groups are meant to change.
func TestGroupsStayTheSame(t *testing.T) {
	t.Parallel()
	keys := []string{"order.created", "order.12345.paid", "eu-west-1.v2", ""}

	for fields, want := range map[string]string{
		"cause,error,key,queue": "37f02da648f9379a",
		"cause,innermost":       "11d0207d84e5db2e",
	} {
		r := rand.New(rand.NewPCG(1, 2))
		by, _ := newGrouping(strings.Split(fields, ",")) // summarize checks them
		digest := sha256.New()
		summary, err := summarize(by.fields, func(each func(*Message) error) (PeekResult, error) {
			for range 5000 {
				msg := &Message{}
				msg.LastError = randomError(r)
				msg.OriginalRoutingKey = keys[r.IntN(len(keys))]
				g := by.groupOf(msg)
				fmt.Fprintf(digest, "%s %q %q\n", g.ID, g.Error, g.Example)
				_ = each(msg) // it cannot fail
			}
			return PeekResult{}, nil
		})
		for _, g := range summary.Groups {
			fmt.Fprintf(digest, "%s %q %d\n", g.ID, g.Error, g.Count)
		}

		if got := fmt.Sprintf("%.8x", digest.Sum(nil)); err != nil || got != want {
			t.Errorf("by %s: %d groups with the digest %s, want %s; %v", fields, len(summary.Groups), got, want, err)
		}
	}
}
