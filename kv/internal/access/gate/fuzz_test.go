package gate

import (
	"bytes"
	"testing"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// A storeBench passes a user's requests to a store that holds a private value.
type storeBench struct {
	*bench
	store *store.Store
	stamp uint64
}

var (
	privateKey   = []byte("bank:1")
	privateValue = []byte("a value that the shop must never see")
)

func newStoreBench(t testing.TB) *storeBench {
	b := &storeBench{bench: newBench(t, shopRules), store: store.New(), stamp: uint64(startTime)}
	b.apply(store.RaiseCommand(store.Level))
	b.apply(requestFor(store.Op{Kind: store.Put, Key: privateKey, Value: privateValue}, store.Op{Kind: store.Get, Key: privateKey}).Body)
	return b
}

func (b *storeBench) apply(command []byte) []byte {
	b.stamp++
	return b.store.Apply(b.stamp, command)
}

// run returns the store's reply, or nil if the request does not get there.
func (b *storeBench) run(q message.Request) []byte {
	if !b.send(replica, q) {
		return nil
	}
	q = b.passed.(message.Request)
	if q.Read {
		return b.store.Read(q.Body)
	}
	return b.apply(q.Body)
}

func (b *storeBench) upload(session uint64, command []byte) (reply []byte) {
	for i, o := range []store.Op{store.PieceOp(command, 0), {Kind: store.Join}} {
		s := store.Session{ID: session, Born: uint64(startTime), Serial: uint64(i + 1), Acked: uint64(i)}
		reply = b.run(message.Request{Body: store.Command{Large: true, Session: s, Ops: []store.Op{o}}.AppendTo(nil)})
	}
	return reply
}

func TestStoreChecksUploads(t *testing.T) {
	for _, c := range []struct {
		session uint64
		op      store.Op
		want    store.Verdict
	}{
		{2 | store.GrowingUpload, put("shop:1"), store.Applied},
		{2, put("shop:1"), store.Invalid}, // a full node would have accepted its pieces
		{2 | store.GrowingUpload, put("bank:1"), store.Denied},
		{2, store.Op{Kind: store.FlushScripts}, store.Denied},
	} {
		reply, err := store.DecodeReply(newStoreBench(t).upload(c.session, requestFor(c.op).Body))
		if err != nil || reply.Verdict != c.want {
			t.Errorf("%v in session %d: %v, %v; want %v", c.op, c.session, reply.Verdict, err, c.want)
		}
	}
}

// FuzzGate sends any request, and also uploads its body. The private value must stay secret and unchanged. A request
// for a feed goes to checkFollow.
func FuzzGate(f *testing.F) {
	add := func(q actors.Message) {
		encoded, _ := wire.Codec{}.Append(nil, q)
		f.Add(encoded)
	}
	for _, o := range validOps() {
		o.Key, o.WithValues = privateKey, true
		add(requestFor(o))
		o.Key = []byte("shop:1")
		add(requestFor(o))
	}
	script := store.NewScript([]byte("return redis.call('getdel', ARGV[1])")).Op([][]byte{privateKey}, 0, false)
	script.Rules = "+@all\n~*"
	command, _ := store.DecodeCommand(requestFor(script).Body)
	command.Scripts = store.ScriptTexts([]store.Op{script}, true)
	add(message.Request{Body: command.AppendTo(nil)})
	add(requestFor(store.DoOp(bytes.Fields([]byte("rename bank:1 shop:1")))))
	add(message.Request{Seen: raft.MaxStamp, Body: requestFor(put("shop:1")).Body})
	add(message.Request{Wait: &message.Wait{Step: message.Try, Keys: []string{"shop:1"}, Type: 1}, Body: requestFor(put("bank:1")).Body})

	for _, q := range followSeeds() {
		add(q)
	}

	f.Fuzz(func(t *testing.T, encoded []byte) {
		b := newStoreBench(t)
		m, err := b.conn.Decode(encoded)
		if q, isFollow := m.(wire.Follow); isFollow {
			checkFollow(t, q)
		}
		q, isRequest := m.(message.Request)
		if err != nil || !isRequest || bytes.Contains(encoded, privateValue) {
			return
		}
		read := requestFor(store.Op{Kind: store.Get, Key: privateKey}).Body
		before, replies := b.store.Read(read), b.run(q)
		if passed, _ := b.passed.(message.Request); max(passed.Seen, passed.Reached, passed.Close) > startTime+raft.Stamp(clockSlack) {
			t.Errorf("a stamp in the future has passed: %v", passed)
		}
		if bytes.Contains(replies, privateValue) || bytes.Contains(b.upload(2|store.GrowingUpload, q.Body), privateValue) {
			t.Error("the user has read the private value")
		}
		if !bytes.Contains(before, privateValue) || !bytes.Equal(before, b.store.Read(read)) {
			t.Error("the user has changed the private value")
		}
	})
}
