package coordinator

import (
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/message"
)

// heldAnswers are the answers of a committed round. They wait for the releases of the partitions that publish its
// messages or have tracked keys, because a leader answers a release only when subscribers and tracking clients have been
// told. So messages and invalidations precede replies, as they do within a partition.
type heldAnswers struct {
	calls    []*call
	stamp    raft.Stamp
	messages []publication
	releases int
}

// A publication is a message of a call.
type publication struct {
	call      *call
	op        int // the index in the call's command of the PUBLISH, or of the script that has called it
	partition int
}

// countReceivers puts the numbers of receivers of a partition's messages into the replies.
func (h *heldAnswers) countReceivers(partition int, counts [][]byte) {
	for _, m := range h.messages {
		if m.partition != partition || len(counts) == 0 {
			continue
		}
		if c := m.call; c.command.Ops[m.op].Publishes() {
			if c.counted == nil {
				reply, _ := store.DecodeReply(c.reply)
				c.counted = &reply
			}
			c.counted.Results[m.op].Value = counts[0]
		}
		counts = counts[1:]
	}
}

func (a *Actor) deliver(h *heldAnswers) {
	for _, c := range h.calls {
		if c.counted != nil {
			c.reply = c.counted.AppendTo(nil)
		}
		a.respond(c.client, message.Response{Outcome: message.Done, Body: c.reply, Stamp: h.stamp})
	}
}
