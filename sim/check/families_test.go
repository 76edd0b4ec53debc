package check_test

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/sim/check"
)

func TestFamilies(t *testing.T) {
	type ops = []store.Op
	type results = []store.Result
	// A step is a call that overlaps with the other calls of its wave. If it has no results, its outcome is unknown.
	type step struct {
		wave    time.Duration
		ops     ops
		results results
		follows bool // it is pipelined after the previous step
	}
	a, b := []byte("<f>a"), []byte("<f>b")
	setA, setB := store.Op{Kind: store.Put, Key: a, Value: []byte("1")}, store.Op{Kind: store.Put, Key: b, Value: []byte("1")}
	getA, getB := store.Op{Kind: store.Get, Key: a}, store.Op{Kind: store.Get, Key: b}
	flushAll := store.Op{Kind: store.Clear, Key: []byte("<other>")}
	size := store.Op{Kind: store.Size, DB: 2, Key: []byte("<f>")}
	inDatabase := func(op store.Op) store.Op { op.DB = 2; return op }
	do := func(command string) ops {
		var args [][]byte
		for _, word := range strings.Fields(command) {
			args = append(args, []byte(word))
		}
		return ops{store.DoOp(args)}
	}
	full := store.Result{Code: store.OutOfMemory}
	for _, c := range []struct {
		claim string
		steps []step
		want  check.Verdict
	}{
		{"calls that overlap have any order", []step{
			{1, ops{setA}, results{done}, false}, {1, ops{setB}, results{done}, false},
			{1, ops{getA, getB}, results{absent, saw("1")}, false},
		}, check.Pass},
		{"the writes of a pipeline keep their order", []step{
			{1, ops{setA}, results{done}, false}, {1, ops{setB}, results{done}, true},
			{1, ops{getA, getB}, results{absent, saw("1")}, false},
		}, check.Violated},
		{"the reads of a pipeline keep their order", []step{
			{1, ops{setA, setB}, results{done, done}, false},
			{1, ops{getA}, results{saw("1")}, false}, {1, ops{getB}, results{absent}, true},
		}, check.Violated},
		{"a write with an unknown outcome is whole", []step{
			{1, ops{setA, setB}, nil, false},
			{2, ops{getA, getB}, results{saw("1"), absent}, false},
		}, check.Violated},
		{"full memory may refuse a whole call", []step{
			{1, ops{setA, setB}, results{full, full}, false},
			{2, ops{getA, getB}, results{absent, absent}, false},
		}, check.Pass},
		{"full memory may not refuse half of it", []step{
			{1, ops{setA, setB}, results{done, full}, false},
		}, check.Violated},
		{"FLUSHALL reaches every family", []step{
			{1, ops{setA}, results{done}, false}, {2, ops{flushAll}, results{done}, false},
			{3, ops{getA}, results{saw("1")}, false},
		}, check.Violated},
		{"DBSIZE sees no half of a write", []step{
			{1, ops{inDatabase(setA), inDatabase(setB)}, results{done, done}, false},
			{1, ops{size}, results{{Code: store.OK, Number: 1}}, false},
		}, check.Violated},
		{"a member that moves is always in the union", []step{
			{1, do("SADD <f>a m"), results{saw(":1\r\n")}, false},
			{2, do("SMOVE <f>a <f>b m"), results{saw(":1\r\n")}, false},
			{2, do("SUNION <f>a <f>b"), results{saw("*0\r\n")}, false},
		}, check.Violated},
	} {
		h := &check.History{Partitions: 4, LimitedMemory: true}
		processes := make([]*check.Process, len(c.steps))
		for wave := time.Duration(1); wave <= 3; wave++ {
			for i, s := range c.steps {
				if s.wave == wave {
					processes[i] = h.NewProcess()
					processes[i].Invoke(wave*time.Second, s.ops...)
					if s.follows {
						processes[i].Follow(processes[i-1])
					}
				}
			}
			for i, s := range c.steps {
				if s.wave == wave && s.results != nil {
					processes[i].Answer(wave*time.Second, s.results...)
				}
			}
		}
		if got := h.Check(time.Minute).Verdict; got != c.want {
			t.Errorf("%s: got %v, want %v", c.claim, got, c.want)
		}
	}
}
