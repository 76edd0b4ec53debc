package pubsub

import (
	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/wire"
)

// A census also carries the requests that a front end has about the clients of other nodes. The actor does not interpret them.

// ServeClients sets the function that answers [Hub.AskAboutClients] for other nodes. It must not block, and may reply later.
func (h *Hub) ServeClients(serve func(request []string, reply func(lines []string))) {
	h.send(clientServer{h, serve})
}

// AskAboutClients sends a request to the front ends of all other nodes, and returns their lines as the Names of the answer. It needs
// [store.FidelityLevel]. Nodes that do not answer within half a second are left out.
func (h *Hub) AskAboutClients(request []string, done func(Answer)) {
	h.send(clientQuestion{request, func(a Answer) { h.tell(func() { done(a) }) }})
}

type clientServer struct {
	hub   *Hub
	serve func(request []string, reply func(lines []string))
}

func (clientServer) String() string { return "ServeClients" }

type clientQuestion struct {
	request []string
	done    func(Answer)
}

func (clientQuestion) String() string { return "AskAboutClients" }

type clientAnswer struct {
	asker  actors.Ref
	census wire.Census
}

func (a *Actor) askAboutClients(ctx actors.Context, q clientQuestion) {
	request := wire.CensusRequest{ID: ctx.Rand(), Kind: wire.NodeClients, Names: q.request}
	a.censuses = append(a.censuses, &census{request: request, done: q.done, deadline: a.now + censusTimeout})
	ctx.Send(a.config.Maps, wire.MapRequest{})
}

func (a *Actor) answerAboutClients(ctx actors.Context, asker actors.Ref, q wire.CensusRequest) {
	s := a.clients
	if s.serve == nil {
		ctx.Send(asker, wire.Census{ID: q.ID})
		return
	}
	reply := func(lines []string) { s.hub.send(clientAnswer{asker, wire.Census{ID: q.ID, Names: lines}}) }
	s.hub.tell(func() { s.serve(q.Names, reply) })
}
