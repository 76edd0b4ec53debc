package resp

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
)

// A listener is one open port of a server.
type listener struct {
	net.Listener
	port    portKind
	emptied chan struct{} // answers acceptBacklog
	ended   chan struct{} // closed when nothing more is accepted
}

func (s *Server) serve(plain net.Listener, port portKind) error {
	l := &listener{Listener: plain, port: port, emptied: make(chan struct{}, 1), ended: make(chan struct{})}
	defer l.Close()
	if !s.addListener(l) {
		return ErrClosed
	}
	defer s.removeListener(l)
	for wait := time.Duration(0); ; {
		accepted, err := l.Accept()
		switch {
		case err == nil:
			wait = 0
			s.accept(socket.Wrap(accepted), port)
		case errors.Is(err, os.ErrDeadlineExceeded):
			s.emptyBacklog(l)
		case s.isClosed() || (s.resigned.Load() && errors.Is(err, net.ErrClosed)):
			return ErrClosed
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("resp: accept: %w", err)
		default: // too many open files, for example
			wait = min(2*wait+5*time.Millisecond, time.Second)
			s.config.Log.Warn("cannot accept a Redis client", "error", err, "retry", wait)
			time.Sleep(wait)
		}
	}
}

// acceptBacklog returns when the server has accepted all connections that the kernel had established before the call. Only one
// goroutine at a time may call it.
func (l *listener) acceptBacklog() {
	if socket.SetDeadline(l.Listener, time.Unix(1, 0)) {
		select {
		case <-l.emptied:
		case <-l.ended:
		}
	}
}

// emptyBacklog is the part of acceptBacklog that runs in the accepting goroutine.
func (s *Server) emptyBacklog(l *listener) {
	const longestBacklog = 1 << 16 // new connections may arrive as fast as they are accepted
	for range longestBacklog {
		if !socket.HasBacklog(l.Listener) {
			break
		}
		socket.SetDeadline(l.Listener, time.Now().Add(quietTime)) // the connection may be reset meanwhile
		if accepted, err := l.Accept(); err == nil {
			s.accept(socket.Wrap(accepted), l.port)
		}
	}
	socket.SetDeadline(l.Listener, time.Time{})
	l.emptied <- struct{}{}
}

func (s *Server) addListener(l *listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.listeners = append(s.listeners, l)
	if l.port == standalonePort || l.port == sentinelPort {
		s.sentinel.watching.Do(func() {
			s.running.Go(s.watchMaster)
			s.running.Go(s.followMaster)
		})
	}
	return true
}

func (s *Server) removeListener(l *listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners = slices.DeleteFunc(s.listeners, func(other *listener) bool { return other == l })
	close(l.ended)
}

func (s *Server) standaloneListeners() []*listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.listeners), func(l *listener) bool { return l.port != standalonePort })
}
