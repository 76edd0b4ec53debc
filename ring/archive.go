package ring

import "github.com/understudy-kv/understudy/raft/field"

// ArchiveGaps describes the periods that the cluster's archive cannot restore.
type ArchiveGaps struct {
	Count uint64
	// From and To enclose the gap that was reported last, in seconds of Unix time. To is zero until the archive continues.
	From, To uint64
}

// IsOpen reports whether the archive has not continued since its last gap began.
func (g ArchiveGaps) IsOpen() bool { return g.From != 0 && g.To == 0 }

// AppendTo appends the encoding of g to b. The zero value takes no bytes.
func (g ArchiveGaps) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, g.Count)
	b = field.AppendNumber(b, 2, g.From)
	return field.AppendNumber(b, 3, g.To)
}

func readArchiveGaps(outer *field.Reader) (g ArchiveGaps) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			g.Count = r.Uint()
		case 2:
			g.From = r.Uint()
		case 3:
			g.To = r.Uint()
		}
	}
	outer.Check(!r.Failed())
	return g
}
