package ring

import (
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/understudy-kv/understudy/raft/field"
)

// Limits of a map.
const (
	// MaxMembers is the maximum number of members in a cluster.
	MaxMembers = 1024
	// MaxReplicas is the maximum total number of replicas of all partitions.
	MaxReplicas = 1 << 18
	// MaxVoters is the highest replication factor of a cluster with a directory group, and the maximum length of each
	// list in a [Move].
	MaxVoters = 64
	// MaxMoves is the maximum number of concurrent moves.
	MaxMoves = 64
	// MaxTextBytes is the maximum length of a name, zone or address.
	MaxTextBytes = 512
	// maxStandaloneBytes is the maximum length of [Member.Standalone]. It fits any DNS name with a port.
	maxStandaloneBytes = 260
	// MaxMapBytes is the maximum size of an encoded map.
	MaxMapBytes = 9 << 20
)

// Upper bounds of the encoded size of each part of a map.
const (
	maxVarintBytes = 10
	maxHeadBytes   = 38*(2+maxVarintBytes) + 2*MaxTextBytes + maxLayoutBytes + 3*maxRulesBytes + maxBansBytes + maxBalanceBytes
	maxMemberBytes = 3 + 9*(1+maxVarintBytes) + 4*(3+MaxTextBytes) + (3 + maxStandaloneBytes) + (4 + MaxTextBytes)
	maxOwnersBytes = 2 * (2 + 4)
	maxMoveBytes   = 3*(1+maxVarintBytes) + 2*(3+MaxVoters*maxVarintBytes)
)

// This fails to compile unless the largest map fits in MaxMapBytes.
const _ uint = MaxMapBytes - maxHeadBytes - MaxMembers*maxMemberBytes -
	(MaxMoves+1)*maxMoveBytes - // one extra for the directory group's owners and initial voters
	2*(Slots*maxOwnersBytes+MaxReplicas*maxVarintBytes) // owners and initial voters

// ErrCorrupt means that the bytes are not a valid encoding of a map.
var ErrCorrupt = errors.New("ring: corrupt encoding")

// AppendTo appends the encoding of m, as docs/internals/wire.md specifies it, to b.
func (m Map) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, m.Cluster)
	b = field.AppendNumber(b, 2, m.Epoch)
	for _, member := range m.Members {
		b = field.AppendElement(b, 3, member.AppendTo(nil))
	}
	// Earlier releases treat the number of owner lists as the partition count, so the groups beyond that count use
	// separate fields.
	count := min(m.Partitions(), len(m.Owners))
	m.omitFounders()
	founded := min(count, len(m.Founders))
	b = appendOwners(b, 4, m.Owners[:count])
	b = appendOwners(b, 5, m.Founders[:founded])
	b = appendOwners(b, 48, m.Owners[count:])
	b = appendOwners(b, 49, m.Founders[founded:])
	b = field.AppendBytes(b, 6, []byte(m.Name))
	b = field.AppendUints(b, 7, m.DirectoryOwners)
	b = field.AppendUints(b, 8, m.DirectoryFounders)
	for _, move := range m.Moves {
		number := protowire.Number(9)
		if move.Partition >= count && move.Partition < len(m.Owners) {
			number = 50
		}
		b = field.AppendElement(b, number, move.AppendTo(nil))
	}
	b = field.AppendNumber(b, 10, m.NextID)
	b = field.AppendNumber(b, 11, uint64(m.Replicas))
	b = field.AppendBytes(b, 12, m.Settings.AppendTo(nil))
	b = field.AppendNumber(b, 13, m.Level)
	b = field.AppendNumber(b, 45, m.UsersVersion)
	b = field.AppendNumber(b, 47, m.LastBackup)
	b = field.AppendBytes(b, 80, m.ArchiveGaps.AppendTo(nil))
	b = field.AppendBytes(b, 51, m.Layout.AppendTo(nil))
	b = field.AppendNumber(b, 52, uint64(m.Added))
	b = field.AppendBytes(b, 53, m.Resize.AppendTo(nil))
	b = field.AppendNumber(b, 54, uint64(m.Founding))
	b = field.AppendBool(b, 55, m.AutoGrow)
	b = field.AppendNumber(b, 56, m.SentinelMaster)
	b = field.AppendBool(b, 57, m.AutoShrink)
	b = field.AppendNumber(b, 70, m.OutgoingMaster)
	b = field.AppendNumber(b, 71, m.MasterEpoch)
	b = field.AppendBytes(b, 81, m.Rules.AppendTo(nil))
	b = field.AppendBool(b, 82, m.AutoRules)
	b = field.AppendBytes(b, 83, m.RuleGroups.AppendTo(nil))
	for _, ban := range m.Bans {
		b = field.AppendElement(b, 84, ban.appendTo(nil))
	}
	b = field.AppendBytes(b, 90, m.Balance.AppendTo(nil))
	return field.AppendNumber(b, 58, m.LastArchive)
}

func appendOwners(b []byte, number protowire.Number, partitions [][]NodeID) []byte {
	for _, owners := range partitions {
		b = field.AppendElement(b, number, field.AppendUints(nil, 1, owners))
	}
	return b
}

// DecodeMap decodes a map and validates it. The result does not alias b.
func DecodeMap(b []byte) (Map, error) {
	if len(b) > MaxMapBytes {
		return Map{}, fmt.Errorf("%w: map of %d bytes", ErrCorrupt, len(b))
	}
	var m Map
	replicas, founders := 0, 0
	r := field.NewReader(b)
	for r.Next() {
		switch r.Number {
		case 1:
			m.Cluster = r.Uint()
		case 2:
			m.Epoch = r.Uint()
		case 3:
			r.Check(len(m.Members) < MaxMembers)
			m.Members = append(m.Members, ReadMember(&r))
		case 4, 48:
			owners := decodeOwners(&r)
			replicas += len(owners)
			r.Check(len(m.Owners) < Slots && replicas <= MaxReplicas)
			m.Owners = append(m.Owners, owners)
		case 5, 49:
			first := decodeOwners(&r)
			founders += len(first)
			r.Check(len(m.Founders) < Slots && founders <= MaxReplicas)
			m.Founders = append(m.Founders, first)
		case 6:
			m.Name = r.Text(MaxTextBytes)
		case 7:
			m.DirectoryOwners = r.Uints(MaxVoters)
		case 8:
			m.DirectoryFounders = r.Uints(MaxVoters)
		case 9, 50:
			r.Check(len(m.Moves) < MaxMoves)
			m.Moves = append(m.Moves, ReadMove(&r))
		case 10:
			m.NextID = r.Uint()
		case 11:
			m.Replicas = r.Int(MaxVoters)
		case 12:
			m.Settings = ReadSettings(&r)
		case 13:
			m.Level = r.Uint()
		case 45:
			m.UsersVersion = r.Uint()
		case 47:
			m.LastBackup = r.Uint()
		case 80:
			m.ArchiveGaps = readArchiveGaps(&r)
		case 51:
			m.Layout = ReadLayout(&r)
		case 52:
			m.Added = r.Int(Slots)
		case 53:
			m.Resize = ReadResize(&r)
		case 54:
			m.Founding = r.Int(Slots)
		case 55:
			m.AutoGrow = r.Bool()
		case 56:
			m.SentinelMaster = r.Uint()
		case 57:
			m.AutoShrink = r.Bool()
		case 58:
			m.LastArchive = r.Uint()
		case 70:
			m.OutgoingMaster = r.Uint()
		case 71:
			m.MasterEpoch = r.Uint()
		case 81:
			m.Rules = ReadRules(&r)
		case 82:
			m.AutoRules = r.Bool()
		case 83:
			m.RuleGroups = ReadRules(&r)
		case 84:
			r.Check(len(m.Bans) < MaxRules)
			m.Bans = append(m.Bans, readBan(&r))
		case 90:
			m.Balance = ReadBalance(&r)
		}
	}
	if r.Failed() {
		return Map{}, ErrCorrupt
	}
	if err := m.Validate(); err != nil {
		return Map{}, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	m.omitFounders()
	return m, nil
}

func decodeOwners(outer *field.Reader) (owners []NodeID) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		if r.Number == 1 {
			owners = append(owners, r.Uints(MaxMembers-len(owners))...)
		}
	}
	outer.Check(!r.Failed())
	return owners
}

// AppendTo appends the encoding of m to b.
func (m Member) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, m.ID)
	b = field.AppendBytes(b, 2, []byte(m.Zone))
	b = field.AppendBytes(b, 3, []byte(m.Address))
	b = field.AppendBytes(b, 4, []byte(m.Redis))
	b = field.AppendNumber(b, 5, m.Nonce)
	b = field.AppendNumber(b, 6, m.Token)
	b = field.AppendNumber(b, 7, m.Replaces)
	b = field.AppendNumber(b, 8, uint64(m.State))
	b = field.AppendBool(b, 9, m.Down)
	b = field.AppendNumber(b, 10, uint64(m.Downtime))
	b = field.AppendBool(b, 11, m.Displaced)
	b = field.AppendNumber(b, 12, uint64(m.Prior))
	b = field.AppendBytes(b, 13, []byte(m.Replica))
	b = field.AppendBytes(b, 14, []byte(m.Standalone))
	b = field.AppendBool(b, 15, m.Avoided)
	b = field.AppendBool(b, 16, m.SlowDisk)
	b = field.AppendBool(b, 30, m.ForceHeal)
	b = field.AppendBool(b, 25, m.LeftBehind)
	return field.AppendBytes(b, 17, []byte(m.Sentinel))
}

// ReadMember decodes the current field of outer.
func ReadMember(outer *field.Reader) (m Member) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			m.ID = r.Uint()
		case 2:
			m.Zone = r.Text(MaxTextBytes)
		case 3:
			m.Address = r.Text(MaxTextBytes)
		case 4:
			m.Redis = r.Text(MaxTextBytes)
		case 5:
			m.Nonce = r.Uint()
		case 6:
			m.Token = r.Uint()
		case 7:
			m.Replaces = r.Uint()
		case 8:
			m.State = State(r.Byte())
		case 9:
			m.Down = r.Bool()
		case 10:
			m.Downtime = readDuration(&r)
		case 11:
			m.Displaced = r.Bool()
		case 12:
			m.Prior = State(r.Byte())
		case 13:
			m.Replica = r.Text(MaxTextBytes)
		case 14:
			m.Standalone = r.Text(maxStandaloneBytes)
		case 15:
			m.Avoided = r.Bool()
		case 16:
			m.SlowDisk = r.Bool()
		case 25:
			m.LeftBehind = r.Bool()
		case 17:
			m.Sentinel = r.Text(MaxTextBytes)
		case 30:
			m.ForceHeal = r.Bool()
		}
	}
	outer.Check(!r.Failed())
	return m
}

// AppendTo appends the encoding of m to b.
func (m Move) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(m.Partition))
	b = field.AppendUints(b, 2, m.To)
	b = field.AppendUints(b, 3, m.Via)
	return field.AppendNumber(b, 4, m.Epoch)
}

// ReadMove decodes the current field of outer.
func ReadMove(outer *field.Reader) (m Move) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			m.Partition = r.Int(Directory)
		case 2:
			m.To = r.Uints(MaxVoters)
		case 3:
			m.Via = r.Uints(MaxVoters)
		case 4:
			m.Epoch = r.Uint()
		}
	}
	outer.Check(!r.Failed())
	return m
}

// AppendTo appends the encoding of s to b.
func (s Settings) AppendTo(b []byte) []byte {
	b = field.AppendNumber(b, 1, uint64(s.Replicas))
	b = field.AppendNumber(b, 2, uint64(s.Grace))
	b = field.AppendNumber(b, 3, uint64(s.ElectionTimeout))
	b = field.AppendBytes(b, 4, []byte(s.SentinelNames))
	return field.AppendNumber(b, 5, uint64(s.Directory))
}

// ReadSettings decodes the current field of outer.
func ReadSettings(outer *field.Reader) (s Settings) {
	r := field.NewReader(outer.Bytes())
	for r.Next() {
		switch r.Number {
		case 1:
			s.Replicas = r.Int(math.MaxInt32)
		case 2:
			s.Grace = readDuration(&r)
		case 3:
			s.ElectionTimeout = readDuration(&r)
		case 4:
			s.SentinelNames = r.Text(MaxTextBytes)
		case 5:
			s.Directory = DirectoryPlacement(r.Byte())
		}
	}
	outer.Check(!r.Failed())
	return s
}

func readDuration(r *field.Reader) time.Duration {
	r.Check(r.Uint() <= math.MaxInt64)
	return time.Duration(r.Uint())
}
