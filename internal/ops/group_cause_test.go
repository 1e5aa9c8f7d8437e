package ops

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	springListener = "Listener method 'public void com.example.payments.booking.PaymentListener.onPayment(" +
		"org.apache.kafka.clients.consumer.ConsumerRecord<java.lang.String, java.lang.String>," +
		"org.springframework.kafka.support.Acknowledgment)' threw exception"
	springWrapper = "org.springframework.kafka.listener.ListenerExecutionFailedException"
	javaFrames    = "\n\tat com.example.FRAME.run(FRAME.java:12)\n\t... 9 more\n"
	javaChain     = "a.Wrapper: could not book" + javaFrames + "\tSuppressed: a.Close: FRAME\n\t\tat a.B.c(B.java:1)\n" +
		"\tCaused by: a.Close: FRAME\nCaused by: a.Root: CAUSE" + javaFrames
	dotNetChain = "A.Wrapper: could not book\r\n ---> A.Root: CAUSE\r\n   at A.FRAME.Run() in /src/A.cs:line 7\r\n" +
		"   --- End of inner exception stack trace ---\r\n   at A.FRAME.Handle(Order o)"
	pythonFrames = "Traceback (most recent call last):\n  File \"FRAME.py\", line 3, in run\n    FRAME()\n    ^^^^\n"
	symfonyStamp = `X-Message-Stamp-Symfony\Component\Messenger\Stamp\`
)

func failedWith(headers map[string]string, replacements ...string) *Message {
	m := redeliver.Message{Headers: map[string]any{}}
	for name, text := range headers {
		m.Headers[name] = strings.NewReplacer(replacements...).Replace(text)
	}
	return &Message{DeadMessage: consumer.ParseDead(m, topology.Headers{Error: "error"})}
}

func TestGroupsFollowTheRootCause(t *testing.T) {
	t.Parallel()
	type headers = map[string]string
	own := func(text string) headers { return headers{"error": text} }
	steps := strings.Repeat("call the next service: ", 400)
	const wrapped, dotNetWrapped = "a.Root: CAUSE; wrapped in a.Wrapper: could not book",
		"A.Root: CAUSE; wrapped in A.Wrapper: could not book"
	for name, tt := range map[string]struct {
		headers headers
		// want is the error that the group shows. If it is empty, the group need only show the cause.
		want string
	}{
		"Spring Kafka": {headers{
			"kafka_dlt-exception-fqcn": springWrapper, "kafka_dlt-exception-cause-fqcn": "a.Root",
			"kafka_dlt-exception-message": springListener + "; CAUSE",
			"kafka_dlt-exception-stacktrace": springWrapper + ": " + springListener + javaFrames +
				"Caused by: a.Root: CAUSE" + javaFrames,
		}, "a.Root: CAUSE"},
		"Spring Kafka without a trace": {headers{
			"kafka_exception-cause-fqcn": "a.Root", "kafka_exception-message": "Listener failed; CAUSE",
		}, "a.Root: CAUSE"},
		"Spring Kafka with a wrapper": {headers{
			"kafka_dlt-exception-fqcn": springWrapper, "kafka_dlt-exception-cause-fqcn": "a.Wrapper",
			"kafka_dlt-exception-message":    springListener + "; could not book",
			"kafka_dlt-exception-stacktrace": springWrapper + ": " + springListener + javaFrames + "Caused by: " + javaChain,
		}, wrapped},
		"Spring Kafka 2": {headers{
			"kafka_dlt-exception-fqcn": springWrapper,
			"kafka_dlt-exception-message": springListener + "; nested exception is a.Root: CAUSE; nested exception is " +
				"a.Root: CAUSE",
		}, "a.Root: CAUSE"},
		"Spring AMQP": {headers{"x-exception-message": "could not book", "x-exception-stacktrace": javaChain}, ""},
		"Kafka Connect": {headers{
			"__connect.errors.topic": "t", "__connect.errors.exception.class.name": "a.Wrapper",
			"__connect.errors.exception.message": "could not book", "__connect.errors.exception.stacktrace": javaChain,
		}, wrapped},
		"Kafka Streams": {headers{"__streams.errors.topic": "t", "__streams.errors.stacktrace": javaChain}, wrapped},
		"MassTransit":   {headers{"MT-Fault-ExceptionType": "A.Root", "MT-Fault-Message": "CAUSE"}, "A.Root: CAUSE"},
		"NServiceBus": {headers{
			"NServiceBus.FailedQ": "q", "NServiceBus.ExceptionInfo.ExceptionType": "A.Wrapper",
			"NServiceBus.ExceptionInfo.Message": "could not book", "NServiceBus.ExceptionInfo.StackTrace": dotNetChain,
		}, dotNetWrapped},
		"Rebus": {headers{
			"rbs2-source-queue": "q",
			"rbs2-error-details": "3/1/2026 1:00:01 PM +01:00: 3/1/2026 11:59:59 AM +01:00: A.Earlier: FRAME\r\n" +
				"   at A.B.C()\r\n\r\n3/1/2026 1:00:00 PM +01:00: " + dotNetChain,
		}, dotNetWrapped},
		"Rebus 6": {headers{
			"rbs2-source-queue": "q",
			"rbs2-error-details": "System.AggregateException: 2 unhandled exceptions (down) (CAUSE)\n ---> A.Root: down\n" +
				"   at A.FRAME.C()\n   --- End of inner exception stack trace ---\n" +
				" ---> (Inner Exception #1) A.Root: CAUSE\n   at A.B.C()<---\n",
		}, ""},
		"Symfony": {headers{
			topology.HeaderSymfonyFailed: "[{}]",
			symfonyStamp + "ErrorDetailsStamp": `[{"exceptionClass":"a.Wrapper","exceptionMessage":"could not book",` +
				`"flattenException":{"class":"a.Wrapper","message":"could not book",` +
				`"previous":{"class":"a.Root","message":"CAUSE","previous":null}}}]`,
		}, wrapped},
		"PHP": {own("a.Root: CAUSE\nStack trace:\n#0 /FRAME.php(3): f()\n#1 {main}\n\nNext App\\BookError: no\n" +
			"Stack trace:\n#0 {main}"), `a.Root: CAUSE; wrapped in App\BookError: no`},
		"Ruby":                          {own("E: CAUSE\n\tFRAME.rb:5:in 'block'"), "E: CAUSE"},
		"Lambda":                        {headers{"ErrorCode": "200", "ErrorMessage": pythonFrames + "E: CAUSE"}, "E: CAUSE"},
		"EventBridge":                   {headers{"ERROR_CODE": "X", "ERROR_MESSAGE": steps + "CAUSE"}, ""},
		"Go":                            {own(steps + "CAUSE"), ""},
		"Go, joined":                    {own("2 errors:\n\t* down\n\t* CAUSE\n"), "2 errors: * down; * CAUSE"},
		"Go, with a stack":              {own("CAUSE\n\ngoroutine 7 [running]:\nmain.FRAME()\n\t/a.go:7 +0x1d"), "CAUSE"},
		"a line that looks like frames": {own("invalid:\n  at least one (CAUSE)"), "invalid: at least one (CAUSE)"},
		"a root without a message": {
			own("a.W: CAUSE" + javaFrames + "Caused by: a.Timeout"), "a.Timeout; wrapped in a.W: CAUSE",
		},
		"a wrapper that only repeats": {
			own("a.W: a.Root: CAUSE" + javaFrames + "Caused by: a.Root: CAUSE"), "a.Root: CAUSE",
		},
		"a wrapper that adds": {own("a.W: CAUSE: no; nested exception is a.Root: no"), ""},
		".NET Framework": {
			own("A.Wrapper: could not book ---> A.Root: CAUSE\r\n   bei A.FRAME.C()"), dotNetWrapped,
		},
		"Node.js": {
			own("a.Wrapper: could not book\n    at FRAME (/a.js:1:2) {\n  [cause]: a.Root: CAUSE\n      at /FRAME.js:1:2\n}"),
			wrapped,
		},
		"Python": {
			headers{topology.HeaderCause: "rejected", "error": "rejected: " + pythonFrames + "a.Root: CAUSE\n\nThe above " +
				"exception was the direct cause of the following exception:\n\n" + pythonFrames + "a.Wrapper: could not book\n"},
			"rejected: " + wrapped,
		},
	} {
		const closed, duplicate = "ledger is closed", "duplicate payment, must not be booked again"
		first := failedWith(tt.headers, "CAUSE", closed, "FRAME", "One")
		same := failedWith(tt.headers, "CAUSE", closed, "FRAME", "Other")
		other := failedWith(tt.headers, "CAUSE", duplicate, "FRAME", "One")
		g := defaultGrouping.groupOf(first)
		if want := strings.ReplaceAll(tt.want, "CAUSE", closed); want != "" && g.Example != want ||
			!strings.Contains(g.Error, closed) || len(g.Error) > maxGroupTextBytes {
			t.Errorf("%s: the group shows %q and %q, want %q", name, g.Error, g.Example, want)
		}
		if group := (Filters{Groups: []string{g.ID}}); !selects(t, group, same) || selects(t, group, other) {
			t.Errorf("%s: the group must select the same cause in other frames, and no other cause", name)
		}
		if reason := (Filters{Reason: closed}); !selects(t, reason, first) || selects(t, reason, other) {
			t.Errorf("%s: --reason does not select by the cause: %q", name, first.LastError)
		}
	}
}

func TestNoCutMergesGroups(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("step: ", 2000)
	for _, text := range []string{long + "status CAUSE: " + long, "a.W: x\nCaused by: a.Root: the bank gave CAUSE"} {
		headers := map[string]string{"error": text}
		first, other := failedWith(headers, "CAUSE", "402"), failedWith(headers, "CAUSE", "503")
		if selects(t, Filters{Groups: []string{defaultGrouping.groupOf(first).ID}}, other) {
			t.Errorf("one group has both causes of %.60q", text)
		}
	}
}

func TestRootCauseInSymfonyBody(t *testing.T) {
	t.Parallel()
	const stamp, flat = `\\ErrorDetailsStamp\0`, `\\FlattenException\0`
	body := `O:36:\"Symfony\\Component\\Messenger\\Envelope\"` + stamp + `exceptionClass\";s:3:\"a.W\";` + stamp +
		`exceptionMessage\";s:2:\"no\";` + stamp + `flattenException\";O:` + flat + `message\";s:2:\"no\";` + flat +
		`previous\";O:` + flat + `message\";s:6:\"closed\";`
	msg := &Message{DeadMessage: consumer.ParseDead(redeliver.Message{Body: []byte(body)}, topology.Headers{})}
	if got := defaultGrouping.groupOf(msg).Error; got != "closed; wrapped in a.W: no" {
		t.Errorf("the group shows %q", got)
	}
}
