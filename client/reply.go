package client

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/understudy-kv/understudy/kv/reply"
)

// ErrNull is returned by the conversions of a [Reply] that is null, such as the reply to GET for a missing key.
var ErrNull = errors.New("the reply is null")

// A Reply is the decoded reply to [Client.Command]. It has the shape that Redis documents for RESP3.
type Reply struct{ value reply.Value }

func asReply(v reply.Value) Reply { return Reply{v} }

// IsNull reports whether the reply is null.
func (r Reply) IsNull() bool { return r.value.Null || r.value.Kind == 0 }

// Value returns the reply as nil, a string, an int64, a float64, a []any or a map[string]any. A script
// can also return a bool.
func (r Reply) Value() any {
	switch v := r.value; {
	case r.IsNull():
		return nil
	case v.Kind == ':':
		return asInt(v)
	case v.Kind == '#':
		return asString(v) == "t"
	case v.Kind == ',':
		return asFloat(v)
	case v.Kind == '%':
		m := make(map[string]any, len(v.Items)/2)
		for i := 0; i < len(v.Items); i += 2 {
			m[asString(v.Items[i])] = Reply{v.Items[i+1]}.Value()
		}
		return m
	case v.IsAggregate():
		return each(v.Items, func(item reply.Value) any { return Reply{item}.Value() })
	default:
		return asString(v)
	}
}

// String formats the reply for people. Use [Reply.Text] to get a string reply's content.
func (r Reply) String() string { return fmt.Sprint(r.Value()) }

// Text returns a string, or the digits of a number.
func (r Reply) Text() (string, error) {
	if r.IsNull() || r.value.IsAggregate() {
		return "", r.isNot("a string")
	}
	return asString(r.value), nil
}

// Int returns an integer, or a string that holds one.
func (r Reply) Int() (int64, error) {
	n, err := strconv.ParseInt(asString(r.value), 10, 64)
	if err != nil {
		return 0, r.isNot("an integer")
	}
	return n, nil
}

// Float returns a number, or a string that holds one.
func (r Reply) Float() (float64, error) {
	f, err := strconv.ParseFloat(asString(r.value), 64)
	if err != nil {
		return 0, r.isNot("a number")
	}
	return f, nil
}

// Items returns the elements of an array or a set. The keys and values of a map alternate.
func (r Reply) Items() ([]Reply, error) {
	if !r.value.IsAggregate() {
		return nil, r.isNot("an array")
	}
	return each(r.value.Items, asReply), nil
}

// Strings is like [Reply.Items] for elements that are strings or numbers. A null element is an error.
func (r Reply) Strings() ([]string, error) {
	if !r.value.IsAggregate() {
		return nil, r.isNot("an array")
	}
	for i, item := range r.value.Items {
		if item.Null || item.IsAggregate() {
			return nil, fmt.Errorf("element %d: %w; use Items", i, Reply{item}.isNot("a string"))
		}
	}
	return asStrings(r.value), nil
}

// Map returns a map whose values are strings or numbers, such as the reply to HGETALL.
func (r Reply) Map() (map[string]string, error) {
	if r.value.Kind != '%' {
		return nil, r.isNot("a map")
	}
	if _, err := r.Strings(); err != nil {
		return nil, err
	}
	return asMap(r.value), nil
}

func (r Reply) isNot(wanted string) error {
	var got string
	switch {
	case r.IsNull():
		return ErrNull
	case r.value.Kind == '%':
		got = "a map"
	case r.value.IsAggregate():
		got = "an array"
	default:
		got = fmt.Sprintf("%.64q", r.value.Text)
	}
	return fmt.Errorf("the reply is %s, not %s", got, wanted)
}
