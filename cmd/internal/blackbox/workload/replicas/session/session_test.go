package session

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
)

// at returns a committed transaction that begins at a given second.
func at(second time.Duration, ops ...listappend.Op) listappend.Transaction {
	return listappend.Transaction{Began: second * time.Second, Ended: second*time.Second + 1, Ops: ops}
}

func add(key string, element int) listappend.Op { return listappend.Op{Key: key, Append: element} }

func get(key string, elements ...int) listappend.Op { return listappend.Op{Key: key, Read: elements} }

func TestCheck(t *testing.T) {
	type script = []listappend.Transaction
	writeBoth, staleRead := script{at(1, add("x", 1)), at(2, add("y", 2))}, script{at(5, get("x"))}
	announce := func(a Announcement) func(*History) {
		return func(h *History) { h.Announcements = []Announcement{a} }
	}
	sameNode := func(h *History) { h.Connections[1].Node = "a" }
	laterConnection := func(h *History) { h.Connections[1].Node, h.Connections[1].Opened = "a", 3*time.Second }
	for _, c := range []struct {
		name, want     string
		writer, reader script // at the nodes a and b
		vary           func(*History)
	}{
		{"stale at another node", "", writeBoth, staleRead, nil},
		{"stale after a possible restart", "", writeBoth, staleRead, laterConnection},
		{"announced at another node", "", writeBoth, staleRead, announce(Announcement{"a", 3 * time.Second, 4 * time.Second, 0})},
		{"announced after the read", "", writeBoth, staleRead, announce(Announcement{"b", 3 * time.Second, 6 * time.Second, 0})},
		{"writes out of order", Sequential, writeBoth, script{at(5, get("y", 2)), at(6, get("x"))}, nil},
		{"back in time", Sequential, writeBoth, script{at(5, get("x", 1)), at(6, get("x"))}, nil},
		{"own write missed", Sequential, writeBoth[:1], script{at(5, add("y", 2)), at(6, get("y"))}, nil},
		{"part of a transaction", Sequential, script{at(1, add("x", 1), add("y", 2))}, script{at(5, get("x", 1), get("y"))}, nil},
		{"each misses the other", Sequential, script{at(1, add("x", 1)), at(2, get("y"))}, script{at(1, add("y", 2)), at(2, get("x"))}, nil},
		{"outdated WATCH", listappend.TransactionsAtomic, writeBoth[:1], script{at(5, get("x"), add("x", 3)), at(6, get("x", 1, 3), add("y", 2))}, nil},
		{"write of the node missed", NodeWrites, writeBoth, staleRead, sameNode},
		{"missed by a new connection", NodeWrites, append(writeBoth, at(4, get("y", 2))), staleRead, laterConnection},
		{"earlier write missed", AnnouncedWrites, writeBoth, staleRead, announce(Announcement{"b", 3 * time.Second, 4 * time.Second, 0})},
		{"announced write missed", AnnouncedWrites, writeBoth, staleRead, announce(Announcement{"b", time.Second, 4 * time.Second, 1})},
		{"stale without a fault", Recent, writeBoth, staleRead, func(h *History) { h.Calm = driver.AlwaysCalm }},
	} {
		h := &History{Connections: []*Connection{
			{Node: "a", Session: true, Transactions: c.writer}, {Node: "b", Opened: 1, Session: true, Transactions: c.reader},
		}}
		if c.vary != nil {
			c.vary(h)
		}
		var got []string
		for _, v := range Check(h) {
			got = append(got, v.Check)
		}
		if strings.Join(slices.Compact(got), " ") != c.want {
			t.Errorf("%s: got %v, want %q", c.name, Check(h), c.want)
		}
	}
}
