package router

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A lateContext reports a deadline that precedes its end, as any context does until its timer fires.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

func TestNoTimeIsLeftAtTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if left, err := timeLeft(ctx); left != time.Second || err != nil {
			t.Errorf("before the deadline: got %v and %v, want 1s", left, err)
		}
		if _, err := timeLeft(lateContext{ctx, time.Now()}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("at the deadline: got %v, want %v", err, context.DeadlineExceeded)
		}
	})
}
