package check

import "time"

// A slowness records when nodes have had a slow CPU, a slow or stuck disk, or an irregular clock. The zero value is empty.
type slowness struct {
	causes map[Node]int           // how many causes are in force
	ended  map[Node]time.Duration // when the last cause ended
}

func (s *slowness) begin(n Node) {
	if s.causes == nil {
		s.causes, s.ended = map[Node]int{}, map[Node]time.Duration{}
	}
	s.causes[n]++
}

func (s *slowness) end(n Node, now time.Duration) {
	if s.causes[n] > 0 {
		s.causes[n]--
		s.ended[n] = now
	}
}

// since reports whether n has been slow at any moment since a time. It allows for the backlog of a node that has just recovered.
func (s *slowness) since(n Node, at time.Duration) bool {
	ended, wasSlow := s.ended[n]
	return s.causes[n] > 0 || (wasSlow && ended+slack >= at)
}
