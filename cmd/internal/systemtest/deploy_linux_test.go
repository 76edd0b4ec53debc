package systemtest

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/node"
)

func TestUnitDoesNotRestartRetiredNode(t *testing.T) {
	unit := assignments(deployFile(t, "understudy.service"))
	for variable := range strings.FieldsSeq(unit["Environment"]) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	m := newMachine(t)
	restarts := func(reason string, flags ...string) bool {
		m.serve(flags...).fails(reason)
		return !slices.Contains(strings.Fields(unit["RestartPreventExitStatus"]), strconv.Itoa(m.code))
	}
	if code, errs := m.init(); code != cli.ExitOK {
		t.Fatal(errs)
	}
	store, err := disk.Open(m.dir, disk.Identity{Cluster: m.storedMap().Cluster, Node: 1})
	if err != nil {
		t.Fatal(err)
	}
	if !restarts("in use by another process") {
		t.Error("the unit gives up after a failure that can pass")
	}
	if err := node.MarkRemoved(store.Files(), 1); err != nil || store.Close() != nil {
		t.Fatal(err)
	}
	if restarts("removed from the cluster") {
		t.Errorf("the unit restarts a removed node, which exits with code %d", m.code)
	}
	if err := os.Rename(filepath.Join(m.dir, "files", "removed"), filepath.Join(m.dir, "files", "outdated")); err != nil {
		t.Fatal(err)
	}
	if restarts("older copy") {
		t.Errorf("the unit restarts an outdated node, which exits with code %d", m.code)
	}
}

// The usual calls of the Go runtime and library are in systemd's group for services. This test checks the additional
// system calls that the source code makes by number.
func TestUnitAllowsDirectSystemCalls(t *testing.T) {
	skipIfShort(t)
	listing, err := exec.Command("systemd-analyze", "syscall-filter").Output()
	if err != nil {
		t.Skip("needs systemd-analyze:", err)
	}
	groups := map[string][]string{}
	for group := range strings.SplitSeq(regexp.MustCompile(`(?m)#.*$`).ReplaceAllString(string(listing), ""), "\n\n") {
		if words := strings.Fields(group); len(words) > 0 {
			groups[words[0]] = words[1:]
		}
	}
	allowed := map[string]bool{}
	var set func(name string, allow bool)
	set = func(name string, allow bool) {
		allowed[name] = allow
		for _, member := range groups[name] {
			set(member, allow)
		}
	}
	for word := range strings.FieldsSeq(assignments(deployFile(t, "understudy.service"))["SystemCallFilter"]) {
		name, denied := strings.CutPrefix(word, "~")
		set(name, !denied)
	}

	calls, byNumber := 0, regexp.MustCompile(`\.SYS_(\w+)`)
	for _, dir := range []string{"../cli", "../tuning", "../../../actors", "../../../kv", "../../../raft"} {
		err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, "_linux.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, match := range byNumber.FindAllStringSubmatch(string(source), -1) {
				calls++
				if call := strings.ToLower(match[1]); !allowed[call] {
					t.Errorf("%s calls %s, which the unit's filter refuses", path, call)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if calls == 0 {
		t.Error("found no system call in the source")
	}
}
