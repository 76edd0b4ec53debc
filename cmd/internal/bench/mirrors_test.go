package bench

import (
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
)

func TestVersionsRejectWrongValues(t *testing.T) {
	damaged := versionedValue(1, 7)
	damaged[len(damaged)-1]++
	seen := make(versions, 2)
	for i, step := range []struct {
		value []byte
		want  string
	}{
		{versionedValue(1, 5), ""},
		{versionedValue(1, 5), ""},
		{versionedValue(1, 4), "version 4 instead of at least 5"},
		{versionedValue(0, 6), "not written to it"},
		{damaged, "not written to it"},
		{nil, "not written to it"},
	} {
		if err := seen.check(1, step.value); (err == nil) != (step.want == "") || (err != nil && !strings.Contains(err.Error(), step.want)) {
			t.Errorf("step %d: got %v, want %q", i, err, step.want)
		}
	}
}

func TestChangeLogMatchesWrites(t *testing.T) {
	log := &changeLog{seen: make(versions, 1), awaited: map[int][]acknowledgment{}}
	report := func(version uint64, wantDelays int) {
		t.Helper()
		err := log.noteChange(client.Change{Key: "key:0", Value: string(versionedValue(0, version))})
		if err != nil || len(log.delays) != wantDelays {
			t.Fatalf("after version %d, the delays are %v: %v", version, log.delays, err)
		}
	}
	log.noteWrite(0, 1)
	log.noteWrite(0, 2)
	log.noteWrite(0, 3)
	time.Sleep(time.Millisecond)
	report(2, 2) // it skips version 1
	report(4, 3)
	log.noteWrite(0, 4)
	if delays := log.takeDelays(t.Context()); len(delays) != 4 || delays[0] < time.Millisecond || delays[3] != 0 {
		t.Errorf("the delays are %v", delays)
	}
}
