package wire

import (
	"math"
	"time"

	"github.com/understudy-kv/understudy/raft/field"
)

// A ProcessStatus describes the server process that hosts a node. It is zero for older releases and in the simulator.
type ProcessStatus struct {
	Version string
	// Uptime is the time over which Commands and Failures were counted.
	Uptime time.Duration
	// Commands counts the commands of Redis clients, and Failures the error replies that the cluster caused.
	Commands, Failures uint64
	// GoReads and GoWrites cover all answered commands of Go clients. GoFailures counts the errors that the cluster caused.
	GoReads, GoWrites Latency
	GoFailures        uint64
	// SecretUser is the name of a Redis user whose password is the cluster's secret, if there is one.
	SecretUser string
	// NoPasswordFile reports that the node has no file that sets a password for the default Redis user.
	NoPasswordFile bool
	// OutOfService reports that the node rejects standalone clients, because it is cut off from the cluster or was
	// paused.
	OutOfService bool
	// StrictCluster reports that the node runs with --cluster-mode strict.
	StrictCluster bool
	// HasClusterClients reports that a Redis client has recently asked the node for the masters of the slots.
	HasClusterClients bool
	// DirectoryDeleted reports that the node's logs were deleted or moved, so that its writes are not durable.
	DirectoryDeleted bool
	// MissingFile is the path of a file that was deleted from the data directory, and that the next start would need.
	MissingFile string
	Credentials Credentials
	// MemoryBudget is the memory that the whole node may use, in bytes. It is zero if the node does not know it.
	MemoryBudget uint64
	// AutomaticLimit reports that [NodeStatus.MaxMemory] is taken from the budget.
	AutomaticLimit bool
	// ReducedMemory is the memory that the system grants the process, if that is below its budget. Otherwise it is zero.
	ReducedMemory uint64
	// Waits is nil for an older release. It must not be changed.
	Waits *CommandWaits
	// ResetDeliveries counts the connections that were recently reset right after a pop with redelivery. StalledDeliveries counts
	// how often clients have recently left such replies unread for too long.
	ResetDeliveries, StalledDeliveries uint64
}

// Credentials describes the certificates, secret and password of a node.
type Credentials struct {
	// Rejected is the reason why the node cannot load one of these files, if any. The node keeps using what it loaded
	// before.
	Rejected string
	// CertificateExpiry and CAExpiry are in seconds of Unix time, or zero without TLS. The CA is the root or
	// intermediate certificate that limits the validity of the node's certificate.
	CertificateExpiry, CAExpiry uint64
	// CertificateExpiring and CAExpiring report that the certificate should have been renewed by now.
	CertificateExpiring, CAExpiring bool
}

// AppendTo appends the encoding of s to b.
func (s ProcessStatus) AppendTo(b []byte) []byte {
	b = field.AppendBytes(b, 1, []byte(s.Version))
	b = field.AppendNumber(b, 2, uint64(s.Uptime))
	b = field.AppendNumber(b, 3, s.Commands)
	b = field.AppendNumber(b, 4, s.Failures)
	b = field.AppendBytes(b, 5, []byte(s.SecretUser))
	b = field.AppendBool(b, 20, s.OutOfService)
	b = field.AppendBool(b, 21, s.StrictCluster)
	b = field.AppendBool(b, 22, s.HasClusterClients)
	b = field.AppendBytes(b, 10, []byte(s.MissingFile))
	b = field.AppendBytes(b, 11, []byte(s.Credentials.Rejected))
	b = field.AppendNumber(b, 12, s.Credentials.CertificateExpiry)
	b = field.AppendNumber(b, 13, s.Credentials.CAExpiry)
	b = field.AppendBool(b, 14, s.Credentials.CertificateExpiring)
	b = field.AppendBool(b, 15, s.Credentials.CAExpiring)
	b = field.AppendBool(b, 16, s.DirectoryDeleted)
	b = field.AppendNumber(b, 30, s.MemoryBudget)
	b = field.AppendBool(b, 31, s.AutomaticLimit)
	b = field.AppendNumber(b, 32, s.ReducedMemory)
	b = field.AppendNumber(b, 35, s.ResetDeliveries)
	b = field.AppendNumber(b, 36, s.StalledDeliveries)
	b = field.AppendBytes(b, 40, s.Waits.appendTo(nil))
	b = field.AppendNumber(b, 41, s.GoReads.Count)
	b = field.AppendNumber(b, 42, uint64(s.GoReads.Time))
	b = field.AppendNumber(b, 43, s.GoWrites.Count)
	b = field.AppendNumber(b, 44, uint64(s.GoWrites.Time))
	b = field.AppendNumber(b, 45, s.GoFailures)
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
		case 21:
			s.StrictCluster = d.Bool()
		case 22:
			s.HasClusterClients = d.Bool()
		case 10:
			s.MissingFile = string(d.Bytes())
		case 11:
			s.Credentials.Rejected = string(d.Bytes())
		case 12:
			s.Credentials.CertificateExpiry = d.Uint()
		case 13:
			s.Credentials.CAExpiry = d.Uint()
		case 14:
			s.Credentials.CertificateExpiring = d.Bool()
		case 15:
			s.Credentials.CAExpiring = d.Bool()
		case 16:
			s.DirectoryDeleted = d.Bool()
		case 30:
			s.MemoryBudget = d.Uint()
		case 31:
			s.AutomaticLimit = d.Bool()
		case 32:
			s.ReducedMemory = d.Uint()
		case 35:
			s.ResetDeliveries = d.Uint()
		case 36:
			s.StalledDeliveries = d.Uint()
		case 40:
			s.Waits = readCommandWaits(&d)
		case 41:
			s.GoReads.Count = d.Uint()
		case 42:
			s.GoReads.Time = time.Duration(min(d.Uint(), math.MaxInt64))
		case 43:
			s.GoWrites.Count = d.Uint()
		case 44:
			s.GoWrites.Time = time.Duration(min(d.Uint(), math.MaxInt64))
		case 45:
			s.GoFailures = d.Uint()
		}
	}
	outer.Check(!d.Failed())
	return s
}
