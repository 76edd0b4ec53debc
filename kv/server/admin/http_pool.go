package admin

import (
	"container/list"
	"net"
	"net/http"
	"sync"
	"time"
)

// minConnectionAge is the time that a connection gets for its request even during a burst of new
// connections. A longer time would let the queue of the listener delay probes.
const minConnectionAge = 10 * time.Millisecond

// A connectionPool bounds the file descriptors of a server without making new clients wait for old ones.
// When it is full, it closes the connection that was opened or began a request longest ago. That covers
// every way to be slow: sending nothing, sending part of a request, and not reading the response.
type connectionPool struct {
	limit int

	mu       sync.Mutex
	order    list.List // of pooledConn, least recently used first
	elements map[net.Conn]*list.Element
}

type pooledConn struct {
	net.Conn
	opened time.Time
}

func newConnectionPool(limit int) *connectionPool {
	return &connectionPool{limit: limit, elements: map[net.Conn]*list.Element{}}
}

// track is the ConnState hook of an [http.Server], which reports new connections from its accept loop.
func (p *connectionPool) track(c net.Conn, state http.ConnState) {
	if state == http.StateNew {
		time.Sleep(p.timeUntilEviction())
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := p.elements[c]; {
	case state == http.StateNew:
		if p.order.Len() >= p.limit {
			oldest := p.order.Remove(p.order.Front()).(pooledConn)
			delete(p.elements, oldest.Conn)
			oldest.Close()
		}
		p.elements[c] = p.order.PushBack(pooledConn{c, time.Now()})
	case e == nil: // already evicted
	case state == http.StateActive:
		p.order.MoveToBack(e)
	case state == http.StateClosed:
		p.order.Remove(e)
		delete(p.elements, c)
	}
}

// timeUntilEviction returns how long a new connection must wait before it may evict another.
func (p *connectionPool) timeUntilEviction() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.order.Len() < p.limit {
		return 0
	}
	return minConnectionAge - time.Since(p.order.Front().Value.(pooledConn).opened)
}
