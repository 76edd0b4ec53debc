// Package exported has each kind of exported name.
package exported

const Limit, limit = 1, 2

var Default Outer

type Closer interface{ Close() }

type Outer struct {
	*inner
	Own, own int
}

type inner struct{ Promoted int }

type Alias = inner

func New() {}

func (*inner) Close() {}
func (*inner) close() {}
