package wire

import (
	"math"
	"time"

	"github.com/understudy-kv/understudy/raft/field"
)

// A ProcessStatus describes the server around a node. It is zero for older releases and in the simulator.
type ProcessStatus struct {
	Version string
	// Uptime is the time over which Commands and Failures were counted.
	Uptime time.Duration
	// Commands counts the commands of Redis clients, and Failures the error replies that the cluster caused.
	Commands, Failures uint64
}

// AppendTo appends the encoding of s to b.
func (s ProcessStatus) AppendTo(b []byte) []byte {
	b = field.AppendBytes(b, 1, []byte(s.Version))
	b = field.AppendNumber(b, 2, uint64(s.Uptime))
	b = field.AppendNumber(b, 3, s.Commands)
	return field.AppendNumber(b, 4, s.Failures)
}

func readProcess(outer *field.Reader) (s ProcessStatus) {
	d := field.NewReader(outer.Bytes())
	for d.Next() {
		switch d.Number {
		case 1:
			s.Version = string(d.Bytes())
		case 2:
			s.Uptime = time.Duration(min(d.Uint(), math.MaxInt64))
		case 3:
			s.Commands = d.Uint()
		case 4:
			s.Failures = d.Uint()
		}
	}
	outer.Check(!d.Failed())
	return s
}
