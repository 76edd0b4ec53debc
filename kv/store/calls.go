package store

// Calls returns how many reads and writes of clients the store has run since it was created or loaded. A script counts
// once, and a command such as MGET counts once for each key. The count is not replicated.
func (s *Store) Calls() uint64 { return s.calls }

// countCalls counts the operations of a command that has run.
func (s *Store) countCalls(ops []Op) {
	for i := range ops {
		switch kind := ops[i].Kind; kind {
		case Try: // a Step repeats its operations
			return
		case Begin, Require: // they only frame and guard other operations
		case Size: // INFO and backups ask for it in an idle cluster too
		case Follow: // so do mirrors
		case Export, Import: // a command across partitions reads or writes a key here
			s.calls++
		default:
			if !kind.IsControl() {
				s.calls++
			}
		}
	}
}
