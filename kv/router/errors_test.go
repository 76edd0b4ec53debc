package router

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
)

func TestErrorText(t *testing.T) {
	late := errors.New("late")
	for _, test := range []struct {
		e    Error
		want string
	}{
		{Error{Unavailable, "put", "k", late}, `put "k": late; nothing happened, so it may be tried again`},
		{Error{Unknown, "put", "k", late}, `put "k": late; it may or may not take effect, so check before retrying`},
		{Error{Overloaded, "put", "k", late}, `put "k": late; nothing happened, so it may be tried again later, with less load`},
		{Error{Invalid, "size", "", late}, `size: late`},
	} {
		if got := test.e.Error(); got != test.want {
			t.Errorf("%q, want %q", got, test.want)
		}
	}
}

func TestErrorIs(t *testing.T) {
	var err error = fmt.Errorf("outer: %w", &Error{Unknown, "put", "k", context.Canceled})
	if !errors.Is(err, ErrUnknown) || errors.Is(err, ErrUnavailable) || errors.Is(err, ErrInvalid) {
		t.Error("the code is not told by errors.Is")
	}
	var full error = &Error{Overloaded, "put", "k", errLeaderOverloaded}
	if !errors.Is(full, ErrOverloaded) || !errors.Is(full, ErrUnavailable) || errors.Is(full, ErrUnknown) || errors.Is(err, ErrOverloaded) {
		t.Error("Overloaded is told as itself, and as Unavailable")
	}
	if !errors.Is(err, context.Canceled) {
		t.Error("the cause is not told by errors.Is")
	}
	if e, ok := errors.AsType[*Error](err); !ok || e.Code != Unknown {
		t.Error("the code is not told by errors.As")
	}
}

func TestErrorCutsLongKey(t *testing.T) {
	e := &Error{Unknown, "put", strings.Repeat("k", 5000), errors.New("late")}
	if text := e.Error(); len(text) > 300 || !strings.Contains(text, "(5000 bytes)") {
		t.Error(text)
	}
}

func TestErrorNamesMethod(t *testing.T) {
	for want, op := range map[string]store.Op{
		`increment "k"`:       {Kind: store.Add},
		`compare-and-set "k"`: {Kind: store.Put, If: store.IfValue},
		`put "k"`:             {Kind: store.Put},
		`delete "k"`:          {Kind: store.Delete},
	} {
		op.Key = []byte("k")
		if got := (&Call{Ops: []store.Op{op}}).newError(Unknown, errTimeout).Error(); !strings.HasPrefix(got, want+": ") {
			t.Errorf("%q does not begin with %s", got, want)
		}
	}
}
