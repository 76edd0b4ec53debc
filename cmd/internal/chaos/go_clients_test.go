package chaos

import (
	"encoding/binary"
	"hash/crc64"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/backups"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/replicas/session"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/sim/check"
)

func firstCheck(violations []check.Violation) string {
	if len(violations) == 0 {
		return ""
	}
	return violations[0].Check
}

func TestGoHistory(t *testing.T) {
	at := func(second time.Duration, ops ...listappend.Op) []listappend.Transaction {
		return []listappend.Transaction{{Began: second * time.Second, Ended: second*time.Second + 1, Ops: ops}}
	}
	// Each history begins with one transaction that appends to both lists.
	appends := at(1, listappend.Op{Key: "a", Append: 1}, listappend.Op{Key: "b", Append: 2})
	oldA, newA := listappend.Op{Key: "a"}, listappend.Op{Key: "a", Read: []int{1}}
	oldB, newB := listappend.Op{Key: "b"}, listappend.Op{Key: "b", Read: []int{2}}
	for name, test := range map[string]struct {
		plain, inSession, backups []listappend.Transaction
		want                      string
	}{
		"a session lags":      {plain: at(2, newA), inSession: append(at(3, oldA), at(4, newB)...), backups: at(0, oldA, oldB)},
		"a client lags":       {plain: at(2, oldA), want: listappend.NoCycles},
		"a session goes back": {inSession: append(at(3, newA), at(4, oldB)...), want: session.Sequential},
		"a backup has a half": {backups: at(0, newA, oldB), want: backups.BackupsAreCuts},
	} {
		h := goHistory{backups: test.backups, final: at(9, newA, newB), users: []*session.Connection{
			{Node: "writer", Transactions: appends},
			{Node: "plain", Transactions: test.plain},
			{Node: "session", Session: true, Transactions: test.inSession},
		}}
		report := h.check()
		if firstCheck(report.Violations) != test.want || (len(report.Vacuous) > 0) != (test.inSession == nil) {
			t.Errorf("%s: got %+v, want %q", name, report, test.want)
		}
	}
}

func TestGoErrors(t *testing.T) {
	write, read := []listappend.Op{{Append: 1}}, []listappend.Op{{}}
	for _, test := range []struct {
		ops  []listappend.Op
		code client.Code
		want string
	}{
		{write, client.Overloaded, ""},
		{write, client.Unknown, ""},
		{read, client.Unknown, driver.ErrorsDocumented},
		{write, client.Invalid, driver.ErrorsDocumented},
	} {
		w := &goWorkload{ctx: t.Context(), observe: func(driver.Call) {}}
		w.record(listappend.Transaction{Ops: test.ops}, &client.Error{Code: test.code, Err: os.ErrClosed})
		if got := firstCheck(w.history.violations); got != test.want {
			t.Errorf("%v for %v: got %q, want %q", test.code, test.ops, got, test.want)
		}
	}
}

// script writes a shell script that stands in for the binary.
func script(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "understudy")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestBackupChecks(t *testing.T) {
	empty := []byte("REDIS0009\xff")
	empty = binary.LittleEndian.AppendUint64(empty, ^crc64.Update(math.MaxUint64, crc64.MakeTable(0x95ac9329ac4bc9b5), empty))
	stall := "echo " + backup.ErrStalled.Error() + "; exit 1"
	for command, want := range map[string]string{
		stall:                   "",
		"exit 0":                "with a length of 0",
		`echo >>"$2"`:           "is not valid",
		"echo what; exit 1":     "faults do not explain",
		`echo >>"$2"; ` + stall: "changed the earlier file",
		`touch "${2%/*}/.understudy-backup-1"; ` + stall: "has left the temporary file",
	} {
		w := &goWorkload{Config: Config{Program: script(t, command), Dir: t.TempDir()}, ctx: t.Context(), logf: t.Logf}
		w.history.acknowledged = map[string]int{listName(0): 1}
		if err := os.WriteFile(filepath.Join(w.Dir, backupFile), empty, 0o600); err != nil {
			t.Fatal(err)
		}
		_ = w.takeBackup(t.Context(), time.Second) // only the violations matter
		got := w.history.violations
		if (len(got) == 0) != (want == "") || (want != "" && !strings.Contains(got[0].Text, want)) {
			t.Errorf("%s: got %v, want %q", command, got, want)
		}
	}
}

func TestFindMissing(t *testing.T) {
	for name, test := range map[string]struct {
		read  []int
		stale bool
	}{
		"an empty list":     {stale: true},
		"an older list":     {read: []int{1}, stale: true},
		"the known list":    {read: []int{1, 2}},
		"a still newer one": {read: []int{1, 2, 3}},
	} {
		read := listappend.Transaction{Ops: []listappend.Op{{Key: "a", Read: test.read}}}
		if problem := findMissing(read, map[string]int{"a": 2, "b": 5}); (problem != "") != test.stale {
			t.Errorf("%s: got %q", name, problem)
		}
	}
}
