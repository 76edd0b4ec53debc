package check

// Links holds a value for each ordered pair of servers, which are numbered from one. It is a table and not a map,
// because it is consulted for every packet. The zero value is ready for use.
type Links[T any] struct{ rows [][]T }

// At returns the value for n and another server. The pointer is valid until the next call.
func (l *Links[T]) At(n, other Node) *T {
	if n >= Node(len(l.rows)) || other >= Node(len(l.rows[n])) {
		l.grow(n, other)
	}
	return &l.rows[n][other]
}

// Of returns the values for n, indexed by the other server. Values that were never used may be missing.
func (l *Links[T]) Of(n Node) []T {
	if n >= Node(len(l.rows)) {
		return nil
	}
	return l.rows[n]
}

func (l *Links[T]) grow(n, other Node) {
	l.rows = append(l.rows, make([][]T, max(int(n)+1-len(l.rows), 0))...)
	l.rows[n] = append(l.rows[n], make([]T, max(int(other)+1-len(l.rows[n]), 0))...)
}
