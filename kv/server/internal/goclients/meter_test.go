package goclients

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft/message"
)

var (
	client  = wire.ClientID(7)
	replica = actors.Ref{Node: 1, Name: message.PeerName(wire.Group(0))}
)

func requestOf(kinds ...store.Kind) message.Request {
	var c store.Command
	for _, kind := range kinds {
		c.Ops = append(c.Ops, store.Op{Kind: kind, Key: []byte("key")})
	}
	return message.Request{Read: !c.IsWrite(), Body: c.AppendTo(nil)}
}

func replyOf(verdict store.Verdict, codes ...store.Code) message.Response {
	r := store.Reply{Verdict: verdict}
	for _, code := range codes {
		r.Results = append(r.Results, store.Result{Code: code})
	}
	return message.Response{Outcome: message.Done, Body: r.AppendTo(nil)}
}

// countsOf returns the counts after one request, whose response is sent twice.
func countsOf(from actors.NodeID, to string, q message.Request, p message.Response) string {
	m := NewMeter()
	m.Received(from, actors.Ref{Node: 1, Name: to}, q)
	m.Sent(from, p)
	m.Sent(from, p)
	var counts []string
	for kind, h := range m.Totals().Answered {
		if h.Count > 0 {
			counts = append(counts, fmt.Sprint(Kind(kind), "=", h.Count))
		}
	}
	for problem, n := range m.Totals().Problems {
		if n > 0 {
			counts = append(counts, fmt.Sprint(Problem(problem), "=", n))
		}
	}
	return strings.Join(counts, " ")
}

func TestRequests(t *testing.T) {
	get := requestOf(store.Get)
	for i, c := range []struct {
		from    actors.NodeID
		to      string
		request message.Request
		want    string
	}{
		{client, replica.Name, requestOf(store.Get, store.Exists), "read=2"},
		{client, replica.Name, message.Request{Read: true, Reached: 1, Body: get.Body}, "replica_read=1"},
		{client, "detour", message.Request{Read: true, Target: &replica, Body: get.Body}, "read=1"},
		{client, replica.Name, requestOf(store.Begin, store.Require, store.Put), "write=1"},
		{client, replica.Name, requestOf(store.Join), "write=1"},
		{client, wire.CoordinatorName, get, "cross_partition_read=1"},
		{client, wire.CoordinatorName, requestOf(store.Put, store.Put), "cross_partition_write=2"},
		{2, replica.Name, get, ""},
		{client, replica.Name, requestOf(), ""},
		{client, replica.Name, requestOf(store.Piece), ""},
		{client, replica.Name, requestOf(store.Size, store.GetEviction), ""},
		{client, message.PeerName(wire.DirectoryGroup), get, ""},
		{client, wire.Name, get, ""},
	} {
		if got := countsOf(c.from, c.to, c.request, replyOf(store.Applied)); got != c.want {
			t.Errorf("case %d: counted %q, want %q", i, got, c.want)
		}
	}
}

func TestResponses(t *testing.T) {
	for i, c := range []struct {
		response message.Response
		want     string
	}{
		{replyOf(store.Applied, store.Mismatch, store.WrongType), "write=2"},
		{replyOf(store.Applied, store.OK, store.OutOfMemory), "write=2 out_of_memory=1"},
		{replyOf(store.Applied, store.OK, store.MissingScript), "write=1 incomplete=1"},
		{replyOf(store.Applied, store.OK, store.TooLarge), "write=1 incomplete=1"},
		{replyOf(store.Invalid), "write=2 invalid=2"},
		{replyOf(store.Denied), "write=2 denied=2"},
		{replyOf(store.WindowFull), "overloaded=2"},
		{replyOf(store.StaleSerial), ""},
		{message.Response{Outcome: message.Done, Download: 1, Length: 9}, "write=2"},
		{message.Response{Outcome: message.Done, Length: 9}, "incomplete=2"},
		{message.Response{Outcome: message.NotLeader}, "redirected=2"},
		{message.Response{Outcome: message.Unknown}, "unknown=2"},
		{message.Response{Outcome: message.Overloaded, Body: []byte(message.Blocked)}, "blocked=2"},
		{message.Response{Outcome: message.Overloaded, Body: []byte(message.DiskFull)}, "write=2 disk_full=2"},
		{message.Response{Outcome: message.Parked}, ""},
	} {
		if got := countsOf(client, replica.Name, requestOf(store.Put, store.Put), c.response); got != c.want {
			t.Errorf("case %d: counted %q, want %q", i, got, c.want)
		}
	}
}

func TestTimeRunsFromTheFirstCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter()
		for range 2 {
			m.Received(client, replica, requestOf(store.Put, store.Put))
			m.Sent(client, message.Response{Outcome: message.Working})
			time.Sleep(time.Second)
		}
		m.Sent(client, replyOf(store.Applied, store.OK, store.OutOfMemory))
		var got wire.ProcessStatus
		m.Totals().Summarize(&got)
		want := wire.ProcessStatus{GoWrites: wire.Latency{Count: 2, Time: 4 * time.Second}, GoFailures: 1}
		if got != want || m.Totals().Answered[write].Buckets[len(Bounds)-1] != 2 {
			t.Errorf("summarized %+v as %+v", m.Totals(), got)
		}
	})
}

func TestUnansweredRequestsAreForgotten(t *testing.T) {
	m, q, p := NewMeter(), requestOf(store.Get), replyOf(store.Applied, store.OK)
	for q.ID = range 3 * maxPending {
		m.Received(client, replica, q)
	}
	for p.ID = range 3 * maxPending {
		m.Sent(client, p)
	}
	if n, left := m.Totals().Answered[read].Count, len(m.pending)+len(m.older); n != 2*maxPending || left > 0 {
		t.Errorf("counted %d requests, and kept %d", n, left)
	}
}

func BenchmarkGet(b *testing.B) {
	var q, p actors.Message = requestOf(store.Get), replyOf(store.Applied, store.OK)
	m := NewMeter()
	b.ReportAllocs()
	for b.Loop() {
		m.Received(client, replica, q)
		m.Sent(client, p)
	}
}
