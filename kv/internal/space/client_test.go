package space

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/raft/message"
	"github.com/understudy-kv/understudy/raft/peer"
)

// A form says how a command's length relates to what it adds.
type form uint8

const (
	newKey      form = iota // a long write that adds its length
	oldKey                  // a long write that adds nothing
	publish                 // a long command that cannot add anything
	burst                   // the longest such command that a node grants although it cannot compact
	absentKey               // a long deletion that frees nothing
	shortWrite              // a short write that adds much, like SETRANGE
	shortScript             // a short script that adds much
	edgeWrite               // a short write that adds about half of the first node's credit and slack, which is near the limit
	upload                  // a piece of a command that adds nothing; the piece adds its length
	formCount
)

// A profile describes a family of workloads, and what the planner guarantees for them. A run draws one element of each list.
type profile struct {
	name      string
	replicas  []int
	clients   []int
	parts     []int  // a command takes up to the smallest volume divided by this number
	always    []form // the forms that every run uses
	sometimes []form
	oneLeader bool // the second node leads all partitions
	large     bool // all volumes are so large that the slack exceeds the base
	faults    bool

	// warns says that a node must report low space before it is full, and before a command is refused.
	warns bool
	// overfills says that the commands may take the space that a follower keeps for compaction. A follower cannot tell what an
	// entry adds beyond its length, and a leader does not know what else is on its way to the follower.
	overfills bool
}

var profiles = []profile{
	{
		name: "one replica", replicas: []int{1}, clients: []int{4, 16}, parts: []int{4, 16, 64}, faults: true,
		always: []form{newKey}, sometimes: []form{oldKey, publish, burst, absentKey, shortWrite, shortScript, upload},
	},
	{
		name: "bursts", replicas: []int{1}, clients: []int{16}, parts: []int{8},
		always: []form{shortWrite, burst, burst},
	},
	{
		name: "long commands", replicas: []int{2, 3}, clients: []int{4, 16}, parts: []int{16, 64}, faults: true,
		always: []form{newKey}, sometimes: []form{oldKey, publish, burst},
	},
	{
		name: "short commands that add much", replicas: []int{2, 3}, clients: []int{1, 4, 16}, parts: []int{4, 16}, oneLeader: true,
		always: []form{shortWrite}, sometimes: []form{shortScript},
	},
	{
		name: "one client", replicas: []int{2, 3}, clients: []int{1}, parts: []int{24, 32}, oneLeader: true, warns: true,
		always: []form{shortWrite, oldKey}, sometimes: []form{newKey, publish},
	},
	{
		name: "writes at the edge", replicas: []int{2, 3}, clients: []int{1}, parts: []int{16}, oneLeader: true, large: true,
		always: []form{edgeWrite, oldKey}, sometimes: []form{oldKey},
	},
	{
		name: "everything", replicas: []int{3}, clients: []int{4, 16}, parts: []int{4, 16, 64}, faults: true, overfills: true,
		always: []form{newKey}, sometimes: []form{oldKey, publish, burst, absentKey, shortWrite, shortScript, upload},
	},
}

// A workload is what one run has drawn from its profile.
type workload struct {
	*profile
	clients, part int
	forms         []form
	pause         time.Duration // the longest pause between two commands of a client
	deletes       int           // the percentage of commands that free space
}

func (p *profile) draw(chance *rand.Rand) workload {
	w := workload{
		profile: p, clients: pick(chance, p.clients...), part: pick(chance, p.parts...),
		pause: pick(chance, time.Millisecond, 20*time.Millisecond, 100*time.Millisecond), deletes: pick(chance, 0, 5, 15),
	}
	w.forms = append(w.forms, p.always...)
	for _, f := range p.sometimes {
		if chance.IntN(2) == 0 {
			w.forms = append(w.forms, f)
		}
	}
	return w
}

func (m *model) drawCommand(p *partition) command {
	short := 20 + m.chance.IntN(200)
	if m.chance.IntN(100) < m.workload.deletes {
		return command{kind: deletion, bytes: short, growth: -m.chance.IntN(p.bytes() + 1)}
	}
	much := 1 + m.chance.IntN(m.smallestVolume/m.workload.part)
	long := min(much, peer.MaxBodyBytes)
	reported := m.nodes[0].sent.Capacity
	edge := min(int(reported.Credit+reported.Slack)/2, m.smallestVolume/m.workload.part)
	return [formCount]command{
		edgeWrite:   {kind: write, bytes: short, growth: edge - m.chance.IntN(edge/8+1)},
		newKey:      {kind: write, bytes: long, growth: long},
		oldKey:      {kind: write, bytes: long},
		publish:     {kind: neutral, bytes: long},
		burst:       {kind: neutral, bytes: m.smallestVolume / 128},
		absentKey:   {kind: deletion, bytes: long},
		shortWrite:  {kind: write, bytes: short, growth: much},
		shortScript: {kind: script, bytes: short, growth: much},
		upload:      {kind: piece, bytes: long, growth: long},
	}[pick(m.chance, m.workload.forms...)]
}

// send starts the workload's clients, and returns when they have sent the given number of commands or ten seconds have
// passed. Their last commands may still be under way.
func (m *model) send(commands int) {
	var next func(c *client)
	next = func(c *client) {
		if commands == 0 {
			return
		}
		commands--
		p := pick(m.chance, m.partitions...)
		c.send(p, m.drawCommand(p), func(o outcome) {
			pause := m.upTo(m.workload.pause)
			if o == unknown {
				pause += m.upTo(heartbeatInterval)
			}
			m.after(pause, func() { next(c) })
		})
	}
	for range m.workload.clients {
		next(m.newClient())
	}
	m.await(func() bool { return commands == 0 }, 10*time.Second)
	commands = 0
}

// insist repeats a command until it succeeds.
func (m *model) insist(what string, p *partition, cmd command) {
	c, succeeded := m.newClient(), false
	var try func()
	try = func() {
		c.send(p, cmd, func(o outcome) {
			succeeded = o == done
			if !succeeded {
				m.after(heartbeatInterval, try)
			}
		})
	}
	try()
	m.require(fmt.Sprintf("%s in group %d keeps failing", what, p.group), func() bool { return succeeded })
}

type outcome uint8

const (
	done    outcome = iota
	refused         // for lack of space
	unknown         // the command has timed out, or has to be sent again
)

const clientTimeout = 3 * time.Second

// A client sends one command at a time.
type client struct {
	model         *model
	process       *process
	serial        uint64 // of the request that waits for its response
	then          func(outcome)
	cancelTimeout func()
}

func (m *model) newClient() *client {
	m.clients++
	c := &client{model: m}
	c.process = m.spawn(actors.Ref{Name: fmt.Sprint("client/", m.clients)}, c)
	return c
}

func (c *client) send(p *partition, cmd command, then func(outcome)) {
	leader := actors.Ref{Node: p.leader, Name: message.PeerName(p.group)}
	c.process.Send(leader, message.Request{ID: c.serial, Body: c.model.commands.encode(cmd)})
	c.cancelTimeout = c.process.After(clientTimeout, message.Response{ID: c.serial, Outcome: message.Unknown})
	c.then = then
}

func (c *client) Receive(_ actors.Context, _ actors.Ref, received actors.Message) {
	r, ok := received.(message.Response)
	if !ok || r.ID != c.serial {
		return
	}
	c.serial++
	c.cancelTimeout()
	m := c.model
	switch {
	case r.Outcome == message.Done && r.Body[0] == resultDone:
		c.then(done)
	case r.Outcome == message.Done, string(r.Body) == message.DiskFull:
		if m.workload.warns && !m.warned {
			m.failf("a command is refused although no node has warned")
		}
		c.then(refused)
	default:
		c.then(unknown)
	}
}
