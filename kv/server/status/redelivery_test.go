package status

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/ring"
)

func TestRepeatsWithoutAFaultAreNoted(t *testing.T) {
	on := store.Redelivery{On: true}
	for _, test := range []struct {
		setting store.Redelivery
		process wire.ProcessStatus
		want    string
	}{
		{on, wire.ProcessStatus{ResetDeliveries: 1, StalledDeliveries: 1}, ""},
		{on, wire.ProcessStatus{ResetDeliveries: 50}, "raise maxIdle to maxTotal), or run 'understudy settings --redeliver except-resets'"},
		{on, wire.ProcessStatus{StalledDeliveries: 3}, "unread for too long 3 times"},
		{store.Redelivery{On: true, AcceptResets: true}, wire.ProcessStatus{ResetDeliveries: 50}, ""},
		{store.Redelivery{}, wire.ProcessStatus{ResetDeliveries: 50, StalledDeliveries: 50}, ""},
	} {
		replica := message.Status{Group: 1, Summary: message.Summary{Redelivery: string(test.setting.AppendTo(nil))}}
		v := View{Answers: map[ring.NodeID]wire.NodeStatus{1: {Recovered: true, Process: test.process, Replicas: []message.Status{replica}}}}
		s := Summarize(v.WithMap(ring.Map{Members: []ring.Member{{ID: 1}}, Owners: [][]ring.NodeID{{1}}}))
		if got := strings.Join(s.RedeliveryNotes, "\n"); !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("with %+v, the notes are %q, want %q", test.setting, got, test.want)
		}
	}
}
