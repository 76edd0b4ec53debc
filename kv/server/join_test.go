package server

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyLongWaitIsWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		waits := waitLog{log: slog.New(slog.NewTextHandler(&log, nil))}
		for _, step := range []struct {
			after        time.Duration
			reason, want string
		}{
			{0, "no cluster: 1", "level=INFO"},
			{time.Second, "no cluster: 2", ""},
			{time.Second, "starting", "level=INFO"},
			{usualWait, "starting", "level=WARN"},
			{time.Second, "starting", ""},
			{time.Second, "no cluster: 3", "level=WARN"},
		} {
			time.Sleep(step.after)
			log.Reset()
			waits.note(errors.New(step.reason))
			if got := log.String(); !strings.Contains(got, step.want) || (got == "") != (step.want == "") {
				t.Errorf("%+v: logged %q", step, got)
			}
		}
	})
}
