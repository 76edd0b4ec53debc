package resp

// A fairMutex is a mutex whose waiters take turns in order of arrival. Use it if its holder may block in a simulation. A
// [sync.Mutex] changes its order after a millisecond of real time, and stops simulated time unless the build is strict.
type fairMutex chan struct{}

func newFairMutex() fairMutex { return make(fairMutex, 1) }

func (m fairMutex) Lock()   { m <- struct{}{} }
func (m fairMutex) Unlock() { <-m }
