package sim

import (
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/actors"
)

// A packet is an encoded message on its way to another node, or one copy of it.
type packet struct {
	sender      *actor
	receiver    *node
	to          address
	incarnation uint64        // the sender's incarnation
	left        time.Duration // when it leaves the sender, which may crash before then
	bytes       []byte
	sum         uint64 // the hash of bytes
	number      uint64 // links it to its Sent event; duplicates have the same number
	copied      bool
}

// sendLocal puts m into a mailbox of the same node, without encoding it.
func (a *actor) sendLocal(to actors.Ref, m actors.Message) {
	n := a.node
	hash := hashRef(to)
	n.world.recordSent(n, a.context.self, a.hash, to, hash, m)
	if receiver := n.actor(to.Name, hash); receiver != nil {
		receiver.post(&a.address, m)
	}
}

// sendRemote encodes m and sends as many copies as the network lets through. The copies leave when the call that sends
// them ends.
func (a *actor) sendRemote(receiver *node, to actors.Ref, m actors.Message) {
	n := a.node
	w := n.world
	b := w.encode(a.ref, to, m)
	w.stats.Sent++
	slot, p := w.packets.take()
	p.sender, p.receiver, p.to.ref, p.to.hash = a, receiver, to, hashRef(to)
	p.incarnation, p.left, p.bytes, p.sum, p.number = n.incarnation, n.free, b, mixBytes(0, b), w.stats.Sent
	delays, blame := w.judge(p)
	queued := w.lanes != nil && len(delays) > 0 && receiver.up
	if queued {
		delays = delays[:1]
	}
	p.copied = len(delays) > 1
	w.recordPacket(Sent, n.id, p, m, len(delays), "")
	if len(delays) == 0 {
		w.lose(p, blame)
		w.packets.put(slot)
		return
	}
	if queued {
		w.enterLane(slot, m, max(delays[0], 0))
		return
	}
	if actors.TakesBulkLane(m, len(b), func(int) bool { return false }) {
		n.bulkBytes[to.Node] += uint64(len(b))
	}
	w.stats.Duplicated += uint64(len(delays) - 1)
	w.schedule(p.left+max(delays[0], 0), packetArrives, slot)
	for _, d := range delays[1:] {
		again, q := w.packets.take()
		*q = *w.packets.at(slot)
		w.schedule(q.left+max(d, 0), packetArrives, again)
	}
}

// enterLane passes a packet to the lanes, which decide when it arrives.
func (w *World) enterLane(slot uint32, m actors.Message, travel time.Duration) {
	p := w.packets.at(slot)
	travel += max(p.left-w.now, 0)
	w.lanes.Carry(p.sender.ref.Node, p.to.ref.Node, m, len(p.bytes), travel, func(arrival time.Duration, lost string) {
		if lost == "" {
			w.schedule(max(arrival, w.now), packetArrives, slot)
			return
		}
		w.lose(w.packets.at(slot), lost)
		w.packets.put(slot)
	})
}

// encode returns the encoding of m, in memory that nothing else shares.
func (w *World) encode(from, to actors.Ref, m actors.Message) []byte {
	if w.config.Codec == nil {
		panic(fmt.Sprintf("%v sends %T to %v in a world without codec", from, m, to))
	}
	b, err := w.config.Codec.Append(w.buffer.spare(), m)
	if err != nil {
		panic(fmt.Sprintf("%v cannot send %T to %v: %v", from, m, to, err))
	}
	return w.buffer.keep(b)
}

// judge asks the network what happens to p. The result is valid until the next call.
func (w *World) judge(p *packet) (delays []time.Duration, blame string) {
	delays = w.delays[:0]
	if w.config.Network == nil {
		delays = append(delays, 0)
	} else {
		delays, blame = w.config.Network.Judge(p.left, p.sender.ref.Node, p.to.ref.Node, len(p.bytes), delays)
	}
	w.delays = delays
	return delays, blame
}

// arrive decodes a packet into the mailbox of its receiver.
func (w *World) arrive(slot uint32) {
	p := w.packets.at(slot) // the pointer stays valid, because only actors and screens send packets
	n := p.receiver
	a := n.actor(p.to.ref.Name, p.to.hash) // nil if the node is down
	switch {
	case p.sender.node.endedBefore(p.incarnation, p.left):
		w.lose(p, "crash of the sender")
	case !n.up:
		w.lose(p, "receiver is down")
	case a == nil:
		w.lose(p, "no such actor")
	case a.mail.len() >= w.config.MailMax:
		w.stats.Refused++
		w.lose(p, "mailbox is full")
	case w.screens != nil && w.screens[p.sender.ref] != nil:
		w.screen(slot)
		return
	default:
		w.deliver(a, p)
	}
	w.packets.put(slot)
}

func (w *World) deliver(a *actor, p *packet) {
	n := a.node
	if p.copied && mixBytes(0, p.bytes) != p.sum {
		n.panicked(p.to.ref.Name, "a message was changed after it was delivered", nil)
		return
	}
	m, err := w.config.Codec.Decode(p.bytes)
	if err != nil {
		n.panicked(p.to.ref.Name, fmt.Sprintf("message from %v cannot be decoded: %v", p.sender.ref, err), nil)
		return
	}
	w.post(a, p, m)
}

// post puts the message of a packet into a mailbox.
func (w *World) post(a *actor, p *packet, m actors.Message) {
	w.stats.Delivered++
	w.recordPacket(Delivered, a.node.id, p, m, 1, "")
	if e := a.post(&p.sender.address, m); e != nil {
		e.packet = p.number
	}
}

// lose records that a copy of p will not arrive.
func (w *World) lose(p *packet, blame string) {
	w.stats.Lost++
	w.recordPacket(Lost, p.sender.ref.Node, p, nil, 0, blame)
}

// endedBefore reports whether an incarnation of n went down before t.
func (n *node) endedBefore(incarnation uint64, t time.Duration) bool {
	return incarnation <= uint64(len(n.ends)) && n.ends[incarnation-1] < t
}

// recordSent records a message within one node, or to a node that does not exist. The arguments hash and toHash are the
// hashes of from and to.
func (w *World) recordSent(n *node, from actors.Ref, hash uint64, to actors.Ref, toHash uint64, m actors.Message) {
	w.record(Sent, n.id, hash, toHash)
	if w.observed(Sent) {
		e := w.event(Sent, n.id)
		e.From, e.To, e.Message, e.Copies = from, to, m, 1
		w.notify(e)
	}
}

// recordPacket records what becomes of a packet.
func (w *World) recordPacket(kind Kind, at actors.NodeID, p *packet, m actors.Message,
	copies int, blame string) {
	w.record(kind, at, mix(p.number, p.sender.hash), mix(p.sum, p.to.hash))
	if w.observed(kind) {
		e := w.event(kind, at)
		e.From, e.To, e.Message, e.Packet = p.sender.ref, p.to.ref, m, p.number
		e.Size, e.Copies, e.Text = len(p.bytes), copies, blame
		w.notify(e)
	}
}
