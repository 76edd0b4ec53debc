package message

import (
	"math"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/raft/field"
)

// A Comparison is what one replica knows about the comparisons of its group's data since it started.
type Comparison struct {
	// Entry is the index of the entry that began the newest comparison, or zero.
	Entry raft.Index
	Stage ComparisonStage
	// Percent estimates the progress of [Digesting]. Digest is the replica's own result in the later stages.
	Percent uint8
	Digest  uint64
	// Age is the time since the digests of all voters were last compared, or zero if they have not been.
	Age     time.Duration
	Overdue bool
	// Differs reports that another replica had another digest, and that no complete comparison has found them equal since.
	Differs bool
	// Disputed reports that no majority has decided such a difference, so that the replica refuses requests that use data.
	Disputed bool
	// Conflict reports that the replica is [Quarantined] because the others have lost committed entries, up to Entry.
	Conflict bool
}

// A ComparisonStage says how far a replica has come with a comparison.
type ComparisonStage uint8

// The stages. Their numbers are part of the format.
const (
	NoDigest    ComparisonStage = iota // no comparison has begun, or the replica has canceled its digest
	Digesting                          // the replica is reading its state
	Digested                           // it lacks the digest of another voter
	Compared                           // it has the digests of all voters
	Quarantined                        // it differs from a majority, and stays stopped until it is rebuilt
)

func (c Comparison) appendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(c.Entry))
	b = field.AppendNumber(b, 2, uint64(c.Stage))
	b = field.AppendNumber(b, 3, uint64(c.Percent))
	b = field.AppendNumber(b, 4, c.Digest)
	b = field.AppendNumber(b, 5, uint64(c.Age))
	b = field.AppendBool(b, 6, c.Overdue)
	b = field.AppendBool(b, 7, c.Differs)
	b = field.AppendBool(b, 8, c.Disputed)
	return field.AppendBool(b, 9, c.Conflict)
}

func (c *Comparison) decode(b []byte) error {
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			c.Entry = raft.Index(d.Uint())
		case 2:
			c.Stage = ComparisonStage(d.Byte())
		case 3:
			c.Percent = d.Byte()
		case 4:
			c.Digest = d.Uint()
		case 5:
			c.Age = time.Duration(min(d.Uint(), math.MaxInt64))
		case 6:
			c.Overdue = d.Bool()
		case 7:
			c.Differs = d.Bool()
		case 8:
			c.Disputed = d.Bool()
		case 9:
			c.Conflict = d.Bool()
		}
	}
	return d.Err("comparison")
}

// A CompareRequest asks a leader to begin a comparison, unless one has begun after the given entry. It has no response, so
// the sender repeats it until the leader's [Status] shows the comparison.
type CompareRequest struct{ After raft.Index }

// AppendTo appends the encoding of q to b.
func (q CompareRequest) AppendTo(b []byte) []byte { return field.AppendNumber(b, 1, uint64(q.After)) }

// DecodeCompareRequest is the inverse of [CompareRequest.AppendTo].
func DecodeCompareRequest(b []byte) (q CompareRequest, err error) {
	d := field.NewReader(b)
	for d.Next() {
		if d.Number == 1 {
			q.After = raft.Index(d.Uint())
		}
	}
	return q, d.Err("compare request")
}

// A RebuildRequest asks a stopped replica to delete its data, and to let the other replicas repair it. The sender must have
// checked that these are a working majority. Like a [CompareRequest], it has no response.
type RebuildRequest struct {
	// Applied must equal the replica's [raft.Status.Delivered], so that a late copy does not answer a later stop.
	Applied raft.Index
	// Trusted, unless zero, makes this a preceding request to a running replica whose newest comparison began with the entry
	// Comparison, and has found a difference. A leader hands over to Trusted. A follower of Trusted is quarantined if it differs.
	Trusted    raft.ID
	Comparison raft.Index
	// Source, unless zero, makes this a request to a running replica that deletes nothing. If the replica's digest in Comparison
	// equals the digest of Source, its dispute ends. Otherwise it adopts the data of Source, which must be its leader. For that, it
	// sends Source a request with its last entry in Applied, and gets the offer of a newer snapshot.
	Source raft.ID
}

// AppendTo appends the encoding of q to b.
func (q RebuildRequest) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(q.Applied))
	b = field.AppendNumber(b, 2, uint64(q.Trusted))
	b = field.AppendNumber(b, 3, uint64(q.Comparison))
	return field.AppendNumber(b, 4, uint64(q.Source))
}

// DecodeRebuildRequest is the inverse of [RebuildRequest.AppendTo].
func DecodeRebuildRequest(b []byte) (q RebuildRequest, err error) {
	d := field.NewReader(b)
	for d.Next() {
		switch d.Number {
		case 1:
			q.Applied = raft.Index(d.Uint())
		case 2:
			q.Trusted = raft.ID(d.Uint())
		case 3:
			q.Comparison = raft.Index(d.Uint())
		case 4:
			q.Source = raft.ID(d.Uint())
		}
	}
	return q, d.Err("rebuild request")
}
