package jsonl

import (
	"errors"
	"fmt"
	"slices"
)

// SetTexts sets a header whose values are text. Several values are a list.
func (h Headers) SetTexts(name string, values []string) {
	texts := make([]any, len(values))
	for i, value := range values {
		texts[i] = Escape(value)
	}
	h[Escape(name)] = texts
	if len(texts) == 1 {
		h[Escape(name)] = texts[0]
	}
}

// Texts reads a value that [Headers.SetTexts] wrote.
func Texts(value any) ([]string, error) {
	list, isList := value.([]any)
	if !isList || len(list) == 0 {
		list = []any{value}
	}
	values := make([]string, len(list))
	for i, item := range list {
		text, ok := item.(string)
		if !ok {
			return nil, errors.New("the value is not text: write a string, or a list of strings")
		}
		var err error
		if values[i], err = Unescape(text); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// WrongBrokerError returns the error for a record that was exported from another kind of broker.
func (r *Record) WrongBrokerError(broker, displayName string) error {
	return fmt.Errorf(`"broker" is %.40q: only messages with "broker": %q can be imported to %s`,
		r.Broker, broker, displayName)
}

// CheckProperties refuses a property that a broker does not have.
func (r *Record) CheckProperties(displayName string, properties ...string) error {
	for name := range r.Properties {
		if !slices.Contains(properties, name) {
			return fmt.Errorf("property %.60q does not exist on %s: correct the name, or make it a header", name, displayName)
		}
	}
	return nil
}
