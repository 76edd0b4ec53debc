package waits

import (
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/raft/field"
)

// AppendFields appends one field with the given number for each reason that has had a wait.
func (t *Tallies) AppendFields(b []byte, number protowire.Number) []byte {
	for r := range Reasons {
		if t[r] == (Tally{}) {
			continue
		}
		tally := field.AppendBytes(nil, 1, []byte(r.String()))
		tally = field.AppendNumber(tally, 2, uint64(t[r].Waiting))
		tally = field.AppendNumber(tally, 3, t[r].Waits)
		tally = field.AppendNumber(tally, 4, uint64(t[r].Time))
		tally = field.AppendNumber(tally, 5, uint64(t[r].Busy))
		b = field.AppendBytes(b, number, tally)
	}
	return b
}

// DecodeField takes one field of [Tallies.AppendFields]. It ignores a reason that this release does not know.
func (t *Tallies) DecodeField(b []byte) error {
	var name string
	var tally Tally
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			name = string(d.Bytes())
		case 2:
			tally.Waiting = int(min(d.Uint(), math.MaxInt32))
		case 3:
			tally.Waits = d.Uint()
		case 4:
			tally.Time = time.Duration(min(d.Uint(), math.MaxInt64))
		case 5:
			tally.Busy = time.Duration(min(d.Uint(), math.MaxInt64))
		}
	}
	if r, known := Parse(name); known {
		t[r] = tally
	}
	return d.Err("tally of waits")
}
