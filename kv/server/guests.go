package server

import (
	"errors"
	"net"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/actors/hollywood"
	"github.com/understudy-kv/understudy/actors/tcp"
	"github.com/understudy-kv/understudy/kv/internal/access/gate"
)

// newGate returns the gate for the Go clients that log in as users. It passes their permitted messages to deliver.
func (s *Server) newGate(c nodeConfig, deliver func(from, to actors.Ref, m actors.Message)) *gate.Gate {
	started := time.Now()
	password, _ := c.security.redisLogin()
	return gate.New(gate.Config{
		Self: actors.NodeID(c.self.ID), Deliver: deliver, Password: password,
		Now: func() time.Duration { return time.Since(started) },
		Reply: func(from, to actors.Ref, m actors.Message) {
			s.goClients.SentByGate(m)
			s.transport.Send(from, to, m)
		},
		OnDenial: func(d gate.Denial) {
			if redis := s.counted.Load(); redis != nil {
				redis.LogDenial(d.Reason, d.Context, d.Object, d.User, d.Address)
			}
		},
	})
}

// admitGuest implements [tcp.Config.Admit].
func (s *Server) admitGuest(user string, password []byte, from net.Addr) (tcp.Guest, error) {
	conn, err := s.gate.Login(user, password, from.String())
	if errors.Is(err, gate.ErrWrongPassword) {
		return nil, tcp.ErrLogin
	}
	if err != nil {
		return nil, err
	}
	return &guest{Conn: conn, engine: s.engine, receivers: map[string]bool{}}, nil
}

// A guest keeps a user from sending faster than the actors receive. Their mailboxes have no limit.
type guest struct {
	*gate.Conn
	engine *hollywood.Engine
	// bytes is about the memory of the messages since the last pause, and receivers holds the names of their receivers.
	bytes     int
	receivers map[string]bool
}

const (
	guestBurstBytes = 256 << 10
	messageBytes    = 256 // the memory of a decoded message without its data
)

// Deliver implements [tcp.Guest].
func (g *guest) Deliver(from, to actors.Ref, m actors.Message) {
	g.bytes += messageBytes
	g.receivers[to.Name] = true
	g.Conn.Deliver(from, to, m)
}

// Pace implements [tcp.Guest].
func (g *guest) Pace(bytes int) {
	g.bytes += bytes
	if g.bytes < guestBurstBytes {
		return
	}
	for name := range g.receivers {
		g.engine.AwaitTurn(name)
	}
	g.bytes = 0
	clear(g.receivers)
}
