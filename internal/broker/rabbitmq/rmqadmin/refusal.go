package rmqadmin

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// maxQuotedRunes is how many characters an error quotes from a response that is not RabbitMQ's.
const maxQuotedRunes = 160

// brokerError is the body of RabbitMQ's own refusals.
type brokerError struct {
	Error  string `json:"error"`
	Reason string `json:"reason"`
}

// parseBrokerError reports whether a body has the form of RabbitMQ's refusals.
func parseBrokerError(body []byte) (brokerError, bool) {
	var e brokerError
	err := json.Unmarshal(body, &e)
	return e, err == nil && e.Error != "" && e.Reason != ""
}

// responseError builds an error from a response, without classifying it.
func (x *call) responseError(resp *response) *Error {
	e := &Error{
		Op: x.op, Object: x.object.String(), VHost: x.vhost, Method: resp.method, URL: resp.url,
		Status: resp.status,
	}
	if brokerErr, ok := parseBrokerError(resp.body); ok {
		e.Reason = strings.TrimRight(brokerErr.Reason, ".")
	} else if text := quote(resp.body); text != "" {
		e.Reason = "non-RabbitMQ response: " + text
	}
	return e
}

// quote shortens another server's response and puts it on one line.
func quote(body []byte) string {
	text := strings.Join(strings.Fields(strings.ToValidUTF8(string(body), "?")), " ")
	if text == "" {
		return ""
	}
	if runes := []rune(text); len(runes) > maxQuotedRunes {
		text = string(runes[:maxQuotedRunes]) + "..."
	}
	return fmt.Sprintf("%q", text)
}

// foreignResponseError returns the error for a successful response that did not come from RabbitMQ.
func (x *call) foreignResponseError(resp *response, cause error) *Error {
	e := x.responseError(resp)
	e.cause = cause
	e.Reason = "the response is not from RabbitMQ's management API"
	if text := quote(resp.body); text != "" {
		e.Reason += ": " + text
	}
	e.Advice = "check the endpoint, and whether a proxy or a login page answered"
	return e
}

// classifyResponse classifies a response with a status of 300 or more.
func (x *call) classifyResponse(resp *response) error {
	e := x.responseError(resp)
	brokerErr, isFromBroker := parseBrokerError(resp.body)
	switch {
	case resp.status < http.StatusBadRequest:
		e.Reason = fmt.Sprintf("a redirect to %q", resp.header.Get("Location"))
		e.Advice = "redirects are not followed, to protect the credentials: set the endpoint to RabbitMQ's own URL"
	case resp.status == http.StatusProxyAuthRequired:
		e.Advice = "the HTTP proxy requires credentials: add them to the URL in http_proxy"
	case resp.status == http.StatusUnauthorized || resp.status == http.StatusForbidden:
		x.classifyUnauthorized(e, brokerErr, isFromBroker)
	case resp.status == http.StatusBadRequest && strings.Contains(brokerErr.Reason, "exclusive access to locked queue"):
		e.Advice = "the queue is exclusive to another connection and is deleted when that closes"
	case resp.status == http.StatusNotFound:
		return x.classifyNotFound(e, brokerErr, isFromBroker)
	case (resp.status == http.StatusMethodNotAllowed || resp.status == http.StatusNotAcceptable) && !isFromBroker:
		// RabbitMQ's web interface answers this way to a path outside the API.
		e.Advice = "RabbitMQ's management API is not at this path: check the endpoint's path prefix (without \"/api\")"
	}
	return e
}

// classifyUnauthorized classifies a 401 or 403. RabbitMQ answers 401 to wrong credentials and to missing permissions
// alike, and says which only in the text, which changed: "Login failed" on 3.10, "Not_Authorized" on 4.3.
func (x *call) classifyUnauthorized(e *Error, brokerErr brokerError, isFromBroker bool) {
	user := x.client.cfg.identity()
	e.kinds = []error{ErrUnauthorized}
	switch {
	case x.client.cfg.Username == "" && x.client.cfg.Token == nil:
		e.kinds = append(e.kinds, ErrCredentials)
		e.Advice = x.client.cfg.loginAdvice()
	case !isFromBroker:
		e.Advice = "this did not come from RabbitMQ: check the endpoint, and set headers if a proxy requires its own credentials"
	case brokerErr.Error == "not_authorized":
		e.kinds = append(e.kinds, ErrCredentials)
		e.Advice = x.client.cfg.loginAdvice()
	case brokerErr.Reason == "Not management user":
		e.kinds = append(e.kinds, ErrPermission)
		e.Advice = fmt.Sprintf("give %s the tag \"management\", which the management API requires%s",
			user, x.client.cfg.scopeHint("tag:management"))
	case strings.HasPrefix(brokerErr.Reason, "Not ") && strings.HasSuffix(brokerErr.Reason, " user"):
		e.kinds = append(e.kinds, ErrPermission)
		e.Advice = fmt.Sprintf("give %s the tag that the reason names", user)
	case brokerErr.Reason == "User not authorised to access virtual host":
		e.kinds = append(e.kinds, ErrPermission, ErrVHostUnreadable)
		e.Advice = fmt.Sprintf("%s has no permissions in vhost %q: grant it some%s",
			user, x.vhost, x.client.cfg.scopeHint("read:VHOST/*"))
	default:
		e.kinds = append(e.kinds, ErrPermission)
		e.Advice = fmt.Sprintf("%s lacks a permission in vhost %q: %s%s",
			user, x.vhost, x.requiredPermissions(), x.client.cfg.scopeHint(x.missingScope()))
	}
}

// missingScope returns the first permission that a refused operation needs, as an OAuth scope.
func (x *call) missingScope() string {
	if x.object.kind == kindBinding {
		return "read:VHOST/EXCHANGE/ROUTING-KEY" // RabbitMQ checks the third part on topic exchanges
	}
	return "configure:VHOST/NAME"
}

// requiredPermissions describes the permissions that a refused operation needs. The broker says only "Access refused."
func (x *call) requiredPermissions() string {
	switch {
	case x.deadLetterExchange != "":
		return fmt.Sprintf("creating this queue needs configure and read permission on it, and write permission on its "+
			"dead-letter exchange %q", x.deadLetterExchange)
	case x.object.kind == kindQueue && x.op == opCreate:
		return "creating a queue needs configure permission on it"
	case x.object.kind == kindPolicy:
		return "writing policies needs the user tag \"policymaker\" (or \"administrator\")"
	case x.object.kind == kindExchange && x.op == opCreate:
		return "creating an exchange needs configure permission on it; with an alternate exchange, " +
			"it also needs read on it and write on the alternate; names that begin with \"amq.\" are reserved"
	case x.object.kind == kindBinding:
		return "a binding needs read permission on the source exchange and write on the destination"
	case x.op == opDelete:
		return "deleting needs configure permission on it"
	}
	return "check its configure, write and read expressions"
}

// classifyNotFound classifies a 404. It is ErrNotFound only if RabbitMQ itself sent it, about an object in a vhost that
// is known to be readable at this endpoint. No other 404 proves that the object is gone.
func (x *call) classifyNotFound(e *Error, brokerErr brokerError, isFromBroker bool) error {
	switch {
	case !isFromBroker, x.vhost == "", brokerErr.Error != "Object Not Found" && brokerErr.Error != "not_found":
		e.Advice = "this response is not about a RabbitMQ object: check the endpoint and its path prefix (without \"/api\")"
		return e
	case brokerErr.Reason == "vhost_not_found", x.object.kind == kindContents, x.op == opList:
		x.classifyUnreadableVHost(e)
		return e
	case brokerErr.Error == "not_found" && !strings.HasPrefix(brokerErr.Reason, "no queue ") &&
		!strings.HasPrefix(brokerErr.Reason, "no exchange "):
		// 4.3 answers this way if the vhost is hidden from the user.
		x.classifyUnreadableVHost(e)
		return e
	}
	switch err := x.client.requireReadableVHost(x.ctx, x.response.endpoint, x.vhost); {
	case errors.Is(err, ErrVHostUnreadable), errors.Is(err, ErrVHostGone):
		x.classifyUnreadableVHost(e)
		return e
	case err != nil:
		e.cause = err
		e.Advice = fmt.Sprintf("the object may still exist, because the vhost cannot be read: %v", err)
		return e
	}
	e.kinds = []error{ErrNotFound}
	return e
}

func (x *call) classifyUnreadableVHost(e *Error) {
	if x.client.isVHostMissing(x.ctx, x.vhost) {
		e.kinds = append(e.kinds, ErrNotFound, ErrVHostGone)
		e.Advice = fmt.Sprintf("vhost %q does not exist", x.vhost)
		return
	}
	e.kinds = append(e.kinds, ErrVHostUnreadable)
	e.Advice = fmt.Sprintf("vhost %q does not exist, or %s has no permissions in it, or the endpoint's path is wrong. Its objects may still exist. "+
		"A user with the tag %q or %q can see whether the vhost exists%s", x.vhost, x.client.cfg.identity(),
		tagMonitoring, tagAdministrator, x.client.cfg.scopeHint("tag:"+tagMonitoring))
}
