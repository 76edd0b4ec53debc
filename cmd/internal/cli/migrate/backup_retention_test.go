package migrate

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"
)

func TestRetention(t *testing.T) {
	type saved struct {
		keys, bytes int64 // without keys there is no FILE.json
		users       bool
	}
	full, empty := saved{keys: 1000, bytes: 9000}, saved{bytes: 40}
	for name, c := range map[string]struct {
		days         []saved // the last one is the new backup
		usersUnknown bool
		left         []int
		warnings     int
	}{
		"steady":            {days: []saved{full, full, full, full}, left: []int{2, 3}},
		"slow decline":      {days: []saved{full, {keys: 600, bytes: 5400}, {keys: 400, bytes: 3600}}, left: []int{1, 2}},
		"just flushed":      {days: []saved{full, full, empty}, left: []int{1, 2}, warnings: 1},
		"flushed long ago":  {days: []saved{full, full, empty, empty, empty}, left: []int{1, 3, 4}, warnings: 1},
		"refilled a little": {days: []saved{full, empty, empty, {keys: 400, bytes: 8000}}, left: []int{0, 2, 3}, warnings: 1},
		"restored":          {days: []saved{full, empty, empty, full}, left: []int{2, 3}},
		"two drops":         {days: []saved{full, {keys: 100, bytes: 900}, empty, empty}, left: []int{0, 1, 2, 3}, warnings: 2},
		"a large key lost":  {days: []saved{full, {keys: 999, bytes: 900}, {keys: 999, bytes: 900}}, left: []int{0, 1, 2}, warnings: 1},
		"no metadata":       {days: []saved{{bytes: 9000}, empty, empty}, left: []int{0, 1, 2}, warnings: 1},
		"users unreadable":  {days: []saved{{1, 50, true}, {1, 50, true}, {1, 50, false}, {1, 50, false}}, usersUnknown: true, left: []int{1, 2, 3}, warnings: 1},
		"users deleted":     {days: []saved{{1, 50, true}, {1, 50, false}, {1, 50, false}}, left: []int{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			pathOf := func(day int) string { return datedPath(dir, time.Date(2026, 1, 1+day, 3, 0, 0, 0, time.UTC)) }
			var report backupReport
			for day, s := range c.days {
				report = backupReport{File: pathOf(day), Keys: s.keys, Bytes: s.bytes}
				err := os.WriteFile(report.File, make([]byte, s.bytes), 0o600)
				if s.keys > 0 {
					err = cmp.Or(err, os.WriteFile(report.File+".json", fmt.Appendf(nil, `{"keys":%d,"bytes":%d}`, s.keys, s.bytes), 0o600))
				}
				if s.users {
					err = cmp.Or(err, os.WriteFile(report.File+".acl", []byte("user bob\n"), 0o600))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			if err := removeOldBackups(dir, 2, !c.usersUnknown, &report); err != nil {
				t.Fatal(err)
			}
			var left []int
			for day := range c.days {
				if _, err := os.Stat(pathOf(day)); err == nil {
					left = append(left, day)
				}
			}
			if !slices.Equal(left, c.left) || len(report.Warnings) != c.warnings || len(report.Removed) != len(c.days)-len(left) {
				t.Errorf("days %v are left, want %v; warnings %q, removed %q", left, c.left, report.Warnings, report.Removed)
			}
		})
	}
}
