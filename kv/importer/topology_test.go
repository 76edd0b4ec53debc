package importer

import (
	"fmt"
	"strings"
	"testing"
)

// viewOf returns the nodes of a reply to CLUSTER NODES. Each line has a node's ID, its master's ID and its slots.
func viewOf(t *testing.T, lines ...string) []clusterNode {
	t.Helper()
	var text strings.Builder
	for _, line := range lines {
		fields := strings.Fields(line)
		fmt.Fprintf(&text, "%s 10.0.0.1:7000@17000 noflags %s 0 0 1 connected %s\n", fields[0], fields[1], strings.Join(fields[2:], " "))
	}
	nodes, err := parseClusterNodes(text.String(), Source{})
	if err != nil {
		t.Fatal(err)
	}
	return nodes
}

func TestFailoverIsNotResharding(t *testing.T) {
	s := shard{slots: viewOf(t, "a - 0-99")[0].slots}
	for _, c := range []struct {
		name        string
		view        []string
		master      string
		err         error
		failingOver bool
	}{
		{"before a failover", []string{"a - 0-99", "b a", "c - 100-16383"}, "a", nil, false},
		{"the old master is known to be a replica", []string{"a b", "b a", "c - 100-16383"}, "", errNoMaster, true},
		{"the new master has no slots yet", []string{"a b", "b -", "c - 100-16383"}, "", errNoMaster, true},
		{"after a failover", []string{"a b", "b - 0-99", "c - 100-16383"}, "b", nil, false},
		{"a slot has left", []string{"a - 0-98", "b a", "c - 99-16383"}, "", errResharded, false},
		{"a slot has arrived", []string{"a - 0-100", "b a", "c - 101-16383"}, "", errResharded, false},
		{"all slots have left", []string{"a -", "b a", "c - 0-16383"}, "", errResharded, false},
		{"slots are unassigned", []string{"a - 0-99", "b a", "c - 100-199"}, "a", nil, false},
	} {
		nodes := viewOf(t, c.view...)
		master, err := s.masterAmong(nodes)
		if master.id != c.master || err != c.err || isFinal(err) != (err == errResharded) {
			t.Errorf("%s: got the master %q and %v, want %q and %v", c.name, master.id, err, c.master, c.err)
		}
		if got := isFailingOver(nodes); got != c.failingOver {
			t.Errorf("%s: isFailingOver is %v", c.name, got)
		}
	}
}
