package delivery

import "time"

// checkReceivers checks the replies of PUBLISH and SPUBLISH. Without faults, a message also reaches all nodes before its
// publisher gets the reply, so a subscription that is canceled after the reply has received it.
func (c *checker) checkReceivers(inboxes []*inbox) {
	for _, command := range c.Commands {
		if command.Outcome != Committed {
			continue
		}
		for _, p := range command.published() {
			c.checkReceiversOf(p, inboxes)
		}
	}
}

func (c *checker) checkReceiversOf(p published, inboxes []*inbox) {
	certain, possible, ended := 0, 0, p.command.Ended
	for _, in := range inboxes {
		for _, s := range in.Subscriptions {
			if !s.Matches(p.Target) || s.Requested > ended {
				continue
			}
			received := in.receipts[receipt{s.Topic, p.ID}]
			switch {
			case received > s.Confirmed && (s.Ended == 0 || received < s.Ended):
				possible++
				if s.Confirmed < p.command.Began {
					certain++
				}
			case s.Ended != 0:
				if s.covers(p.command.Began, ended) && !c.isNearFault(p.command.Began, ended) {
					c.fail(Complete, s.Ended, "%s unsubscribed from %v after %v was acknowledged, but never received it", in.Name, s.Topic, p)
				}
			case c.mayLinger(in.Subscriber, p.command.Began):
				possible++
			}
		}
	}
	if p.InScript {
		certain, possible = c.subscribersDuring(p.command.Began, ended, func(t Topic) bool { return t.Matches(p.Target) })
	}
	switch {
	case !p.Counted:
	case p.Receivers > possible:
		c.fail(Counted, ended, "%v reported %d receivers, but had at most %d", p, p.Receivers, possible)
	case p.Receivers < certain && !c.isNearFault(p.command.Began, ended):
		c.fail(Counted, ended, "%v reported %d receivers without a fault, but had at least %d", p, p.Receivers, certain)
	}
}

// mayLinger reports whether a node may still have the subscriptions of a connection. Without faults, a node notices
// within a second that a client has closed its connection.
func (c *checker) mayLinger(s *Subscriber, at time.Duration) bool {
	return at < s.Closed+time.Second || c.isNearFault(s.Closed, s.Closed+time.Second)
}

// subscribersDuring returns how many subscriptions to some topics have certainly existed for a whole period, and how many
// may have existed at some time in it.
func (c *checker) subscribersDuring(began, ended time.Duration, selects func(Topic) bool) (certain, possible int) {
	for _, subscriber := range c.Subscribers {
		for _, s := range subscriber.Subscriptions {
			isOver := (s.Ended != 0 && s.Ended < began) || !c.mayLinger(subscriber, began)
			if !selects(s.Topic) || s.Requested > ended || isOver {
				continue
			}
			possible++
			if s.covers(began, ended) && subscriber.Closed > ended {
				certain++
			}
		}
	}
	return certain, possible
}

func (c *checker) checkCounts() {
	for _, count := range c.Counts {
		certain, possible := c.subscribersDuring(count.Began, count.Ended, func(t Topic) bool { return t == count.Topic })
		if count.AtMostOne {
			certain, possible = min(certain, 1), min(possible, 1)
		}
		if count.Subscribers > possible || (count.Subscribers < certain && !c.isNearFault(count.Began, count.Ended)) {
			c.fail(Counted, count.Ended, "PUBSUB reported %d subscribers of %v, which had %d to %d",
				count.Subscribers, count.Topic, certain, possible)
		}
	}
}
