package ring

import "github.com/understudy-kv/understudy/raft/field"

// MaxExceptions is the maximum number of exceptions in a map.
const MaxExceptions = 1024

const maxBalanceBytes = 8 + MaxExceptions*(10+2*maxVarintBytes)

// Balance holds a cluster's departures from the ring, which knows nothing of bytes and calls.
type Balance struct {
	Mode BalanceMode
	// Exceptions apply in order. An exception has no effect while the ring or the members' states contradict it.
	Exceptions []Exception
}

// A BalanceMode says whether the controller adds exceptions. Zero means that it does not, and that nobody has chosen a mode
// since the cluster was upgraded.
type BalanceMode uint8

// The modes. Their numbers are part of the format.
const (
	BalanceOn BalanceMode = iota + 1
	BalanceOff
)

// An Exception puts a partition's replica on the node To instead of the node From. If From is zero, it makes To the
// partition's preferred leader.
type Exception struct {
	Partition int
	From, To  NodeID
	// Manual means that an operator has chosen the exception, so automatic balancing does not undo it.
	Manual bool
}

// Leads reports whether e chooses a leader, and moves no replica.
func (e Exception) Leads() bool { return e.From == 0 }

// AppendTo appends the encoding of the balance to b.
func (balance Balance) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(balance.Mode))
	for _, e := range balance.Exceptions {
		b = field.AppendElement(b, 2, e.appendTo(nil))
	}
	return b
}

// ReadBalance decodes the current field of outer.
func ReadBalance(outer *field.Reader) (balance Balance) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			balance.Mode = BalanceMode(r.Byte())
		case 2:
			r.Check(len(balance.Exceptions) < MaxExceptions)
			balance.Exceptions = append(balance.Exceptions, readException(&r))
		}
	}
	outer.Check(!r.Failed())
	return balance
}

func (e Exception) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(e.Partition))
	b = field.AppendNumber(b, 2, e.From)
	b = field.AppendNumber(b, 3, e.To)
	return field.AppendBool(b, 4, e.Manual)
}

func readException(outer *field.Reader) (e Exception) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			e.Partition = r.Int(Slots - 1)
		case 2:
			e.From = r.Uint()
		case 3:
			e.To = r.Uint()
		case 4:
			e.Manual = r.Bool()
		}
	}
	outer.Check(!r.Failed())
	return e
}
