package resp

import (
	"math"
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/kv/pubsub"
	"github.com/understudy-kv/understudy/kv/store"
)

// A load balancer spreads the connections of one application over the standalone ports of all nodes. Job queues find their workers
// by name in CLIENT LIST, and stream readers interrupt each other by ID. So these commands also reach the other standalone ports.

// idsPerNode is the length of each node's range of client IDs. The IDs of the first 9,000 nodes are exact as JavaScript numbers.
const idsPerNode = 1_000_000_000_000

// A request to the other nodes is one of these verbs, and a client ID or a TYPE. Each node answers with the line of CLIENT LIST of
// every client that it has listed, killed or unblocked.
const (
	listNamed        = "list"
	killByID         = "kill"
	unblockAsTimeout = "timeout"
	unblockAsError   = "error"
)

// shareClients makes the server's clients reachable from other nodes.
func (s *Server) shareClients() {
	s.lastID.Store((max(s.config.Self, 1) - 1) % (math.MaxInt64 / idsPerNode) * idsPerNode)
	if s.config.PubSub == nil {
		return
	}
	s.config.PubSub.ServeClients(func(request []string, reply func([]string)) {
		if len(request) == 2 {
			go func() { reply(s.serveOtherNode(request[0], request[1])) }()
		}
	})
}

func (s *Server) serveOtherNode(verb, argument string) (lines []string) {
	var filter clientFilter
	if verb != listNamed {
		if filter.id, _ = strconv.ParseInt(argument, 10, 64); filter.id < 1 {
			return nil
		}
	} else if argument != "" {
		filter.kind = []byte(argument)
	}
	bytes, now := 0, time.Now()
	for _, c := range s.findClients(func(c *conn) bool { return c.port == standalonePort && filter.matches(c) }) {
		if c.queue.broken.Load() || !s.applyToClient(verb, c) {
			continue
		}
		line := c.infoLine(now)
		if bytes += len(line); bytes > pubsub.MaxCensusBytes {
			break
		}
		lines = append(lines, line)
	}
	return lines
}

// applyToClient carries out a verb, and reports whether it applies to the client.
func (s *Server) applyToClient(verb string, c *conn) bool {
	switch verb {
	case listNamed:
		c.info.Lock()
		defer c.info.Unlock()
		return c.info.name != ""
	case killByID:
		s.kill(c)
		return true
	case unblockAsTimeout:
		return s.unblock(c.parkedCall(), asTimeout)
	case unblockAsError:
		return s.unblock(c.parkedCall(), asError)
	}
	return false
}

// askOtherNodes returns the lines with which the other nodes answer a request. It asks only for a client of the standalone port.
func (c *conn) askOtherNodes(verb, argument string) []string {
	config := &c.server.config
	if c.port != standalonePort || config.PubSub == nil || config.Store.Map().Level < store.FidelityLevel {
		return nil
	}
	answers := make(chan pubsub.Answer, 1)
	config.PubSub.AskAboutClients([]string{verb, argument}, func(a pubsub.Answer) { answers <- a })
	select {
	case answer := <-answers:
		return answer.Names
	case <-c.queue.abandoned:
		return nil
	}
}

// applyAtOtherNode reports whether an ID belongs to another node, and a verb has applied to its client.
func (c *conn) applyAtOtherNode(verb string, id int64) bool {
	isForeign := id > 0 && uint64(id)/idsPerNode != c.id/idsPerNode
	return isForeign && len(c.askOtherNodes(verb, strconv.FormatInt(id, 10))) > 0
}
