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
	// SecretUser is the name of a Redis user whose password is the cluster's secret, if there is one.
	SecretUser string
	// NoPasswordFile says that no file of the node makes Redis clients give a password for the default user.
	NoPasswordFile bool
	// OutOfService says that the node turns away standalone clients, because it is cut off or was paused.
	OutOfService bool
}

// AppendTo appends the encoding of s to b.
func (s ProcessStatus) AppendTo(b []byte) []byte {
	b = field.AppendBytes(b, 1, []byte(s.Version))
	b = field.AppendNumber(b, 2, uint64(s.Uptime))
	b = field.AppendNumber(b, 3, s.Commands)
	b = field.AppendNumber(b, 4, s.Failures)
	b = field.AppendBytes(b, 5, []byte(s.SecretUser))
	b = field.AppendBool(b, 20, s.OutOfService)
	return field.AppendBool(b, 6, s.NoPasswordFile)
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
		case 5:
			s.SecretUser = string(d.Bytes())
		case 6:
			s.NoPasswordFile = d.Bool()
		case 20:
			s.OutOfService = d.Bool()
		}
	}
	outer.Check(!d.Failed())
	return s
}
