package resp

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/actors/socket"
	"github.com/understudy-kv/understudy/kv/store"
)

// This file handles the deliveries that a healthy client does not acknowledge in time, because it reads slowly or resets its
// connection.

const (
	// renewalInterval is how often the elements of a slow connection get more time.
	renewalInterval = time.Second
	// promptResetTime is how soon after a reply a reset may stand for its acknowledgement, which TCP delays by at most 500 ms.
	promptResetTime = time.Second
	// incidentTime is how long after the last incident a node reports the incidents.
	incidentTime = 5 * time.Minute
)

// lateness is the part of [unacknowledged] that this file needs. Its times are uptimes of the server.
type lateness struct {
	reviewedAt, renewedAt time.Duration
	isStalled             bool          // at the last review, an element was due to return
	stalledAt             time.Duration // when a stall was last counted
	resetAt               time.Duration // or zero
	sentBytes             int64         // what had left this host before the reset
}

// reviewLate renews the receipts of a connection whose bytes move, and counts a stall otherwise. The caller holds the lock.
func (w *replyWriter) reviewLate() {
	u, s := &w.unacknowledged, w.server
	now := s.uptime()
	if now-u.reviewedAt < renewalInterval {
		return
	}
	renews := u.movedAt > u.reviewedAt && s.receipts.level.Load() >= store.FidelityLevel
	u.reviewedAt = now
	var renewals []delivery
	oldest := now
	for d := range u.all() {
		oldest = min(oldest, d.since)
		if renews && now-d.since >= renewalInterval {
			d.evidence = store.ReplyMoving
			renewals = append(renewals, d)
		}
	}
	s.receipts.add(renewals)
	if renews {
		u.renewedAt = now
	}
	waitsSince := max(oldest, u.renewedAt)
	u.isStalled = now-waitsSince > store.ConfirmationTime
	if u.isStalled && waitsSince > u.stalledAt && waitsSince > s.disturbedAt(now) {
		u.stalledAt = now
		s.receipts.stalls.count(now)
	}
}

// skipsPoll reports whether the connection has stalled and was reviewed recently. Thousands of workers may pause for any time, and
// their elements return anyway.
func (u *unacknowledged) skipsPoll(now time.Duration) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.isStalled && now-u.reviewedAt < renewalInterval && !u.hasEnded
}

// noteReadError notices a reset. If the client has closed the connection before a reply arrived, its host sends a reset too,
// but reads then return the end of the stream.
func (w *replyWriter) noteReadError(err error) {
	if !errors.Is(err, syscall.ECONNRESET) {
		return
	}
	u := &w.unacknowledged
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.isPolled && u.resetAt == 0 {
		u.resetAt, u.sentBytes = w.server.uptime(), socket.ProgressOf(w.socket).Sent
	}
}

// endDeliveries drops the receipts of a connection that has ended, except those whose replies were promptly answered by a reset.
// The stores decide whether that counts as a delivery.
func (w *replyWriter) endDeliveries() {
	u, s := &w.unacknowledged, w.server
	u.mu.Lock()
	defer u.mu.Unlock()
	var reset []delivery
	for _, d := range u.deliveries {
		if u.resetAt != 0 && d.end <= u.sentBytes && u.resetAt-max(d.written, u.movedAt) <= promptResetTime {
			d.evidence, d.hasLeft = store.ReplyReset, true
			reset = append(reset, d)
		}
	}
	u.deliveries, u.unwritten, u.hasEnded = nil, nil, true
	if len(reset) == 0 {
		return
	}
	s.receipts.resets.count(u.resetAt)
	if s.receipts.level.Load() >= store.FidelityLevel {
		s.receipts.add(reset)
	}
}

// incidents counts the events that have followed each other within incidentTime.
type incidents struct {
	mu     sync.Mutex
	n      uint64
	lastAt time.Duration
}

func (i *incidents) count(now time.Duration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if now-i.lastAt > incidentTime {
		i.n = 0
	}
	i.n, i.lastAt = i.n+1, now
}

func (i *incidents) recent(now time.Duration) uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	if now-i.lastAt > incidentTime {
		return 0
	}
	return i.n
}

// UnacknowledgedDeliveries returns how often clients have recently reset a connection right after a pop with redelivery, and how
// often they have left such a reply unread until its elements were due to return.
func (s *Server) UnacknowledgedDeliveries() (resets, stalls uint64) {
	now := s.uptime()
	return s.receipts.resets.recent(now), s.receipts.stalls.recent(now)
}
