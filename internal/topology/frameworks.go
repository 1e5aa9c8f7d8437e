package topology

// Headers in which other frameworks record a failure.
const (
	HeaderMassTransitError     = "MT-Fault-Message"
	HeaderMassTransitErrorType = "MT-Fault-ExceptionType"
	HeaderMassTransitFailedAt  = "MT-Fault-Timestamp"
	HeaderMassTransitReason    = "MT-Reason"
	// HeaderSpringError is absent if the exception has no message.
	HeaderSpringError      = "x-exception-message"
	HeaderSpringStackTrace = "x-exception-stacktrace"
)
