package interop

import (
	"encoding/binary"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/understudy-kv/understudy/raft"
)

// headBytes is the size of the header that precedes an entry's data. It holds the stamp and the kind.
const headBytes = 9

// An entryInfo holds the stamps and configurations of the entries in a RawNode's log, which etcd's library does not
// track. The log begins after the entry base.
type entryInfo struct {
	base           raft.Index
	stamps         []raft.Stamp          // stamps[i] is the stamp of the entry base+i
	configurations []loggedConfiguration // the first is in force from base on
}

// A loggedConfiguration is a configuration with the index at which it takes effect.
type loggedConfiguration struct {
	index         raft.Index
	configuration raft.Configuration
}

// newEntryInfo returns the entryInfo for a log that begins after the snapshot s.
func newEntryInfo(s raft.Snapshot) entryInfo {
	return entryInfo{base: s.Index, stamps: []raft.Stamp{s.Stamp}, configurations: []loggedConfiguration{{s.Index, s.Configuration}}}
}

func (r *entryInfo) stamp(i raft.Index) raft.Stamp { return r.stamps[i-r.base] }

// configuration returns the configuration that is in force after entry i.
func (r *entryInfo) configuration(i raft.Index) raft.Configuration {
	c := r.configurations[0].configuration
	for _, s := range r.configurations[1:] {
		if s.index <= i {
			c = s.configuration
		}
	}
	return c
}

// note records new entries, which replace any earlier entries from their first index on.
func (r *entryInfo) note(entries []*pb.Entry) {
	for _, e := range entries {
		i := raft.Index(e.GetIndex())
		stamp := r.stamp(i-1) + 1
		if b := packed(e); len(b) > 0 {
			stamp = raft.Stamp(binary.LittleEndian.Uint64(b))
		}
		r.stamps = append(r.stamps[:i-r.base], stamp)
		r.configurations = slices.DeleteFunc(r.configurations, func(s loggedConfiguration) bool { return s.index >= i && s.index > r.base })
		if out := r.entry(e); out.Kind == raft.Membership {
			c, err := raft.DecodeConfiguration(out.Data)
			must(err)
			r.configurations = append(r.configurations, loggedConfiguration{i, c})
		}
	}
}

// entry converts an entry of the RawNode's log to a [raft.Entry].
func (r *entryInfo) entry(e *pb.Entry) raft.Entry {
	i := raft.Index(e.GetIndex())
	out := raft.Entry{Index: i, Term: raft.Term(e.GetTerm()), Stamp: r.stamp(i), Kind: raft.NoOp}
	if b := packed(e); len(b) > 0 {
		out.Kind = raft.Kind(b[headBytes-1])
		if len(b) > headBytes {
			out.Data = b[headBytes:]
		}
	}
	return out
}

func (r *entryInfo) entries(list []*pb.Entry) []raft.Entry {
	out := make([]raft.Entry, len(list))
	for i, e := range list {
		out[i] = r.entry(e)
	}
	return out
}

// packed returns the header and the data of an entry that was converted from a [raft.Entry]. It returns nothing for an
// entry that a RawNode created itself.
func packed(e *pb.Entry) []byte {
	if e.GetType() != pb.EntryConfChangeV2 {
		return e.GetData()
	}
	var change pb.ConfChangeV2
	must(proto.Unmarshal(e.GetData(), &change))
	return change.GetContext()
}

// pack returns data with its header.
func pack(stamp raft.Stamp, kind raft.Kind, data []byte) []byte {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, headBytes+len(data)), uint64(stamp))
	return append(append(b, byte(kind)), data...)
}

// theirEntries converts entries of package raft for a RawNode. A configuration entry keeps only the resulting
// configuration. The RawNode is given the individual changes when it applies the entry.
func theirEntries(entries []raft.Entry) []*pb.Entry {
	out := make([]*pb.Entry, len(entries))
	for i, e := range entries {
		data := pack(e.Stamp, e.Kind, e.Data)
		out[i] = &pb.Entry{Index: new(uint64(e.Index)), Term: new(uint64(e.Term)), Type: pb.EntryNormal.Enum(), Data: data}
		if e.Kind == raft.Membership {
			change, err := proto.Marshal(&pb.ConfChangeV2{Context: data})
			must(err)
			out[i].Type, out[i].Data = pb.EntryConfChangeV2.Enum(), change
		}
	}
	return out
}

// changeOf returns the changes that turn the configuration before into after.
func changeOf(before, after raft.Configuration) *pb.ConfChangeV2 {
	all := slices.Concat(before.Members(), after.Members())
	slices.Sort(all)
	change := &pb.ConfChangeV2{}
	for _, id := range slices.Compact(all) {
		was, is := changeTypeOf(before, id), changeTypeOf(after, id)
		if was != is {
			change.Changes = append(change.Changes, &pb.ConfChangeSingle{Type: is.Enum(), NodeId: new(uint64(id))})
		}
	}
	return change
}

// changeTypeOf returns the type of change that gives id its role in c.
func changeTypeOf(c raft.Configuration, id raft.ID) pb.ConfChangeType {
	switch {
	case c.Votes(id):
		return pb.ConfChangeAddNode
	case c.Has(id):
		return pb.ConfChangeAddLearnerNode
	}
	return pb.ConfChangeRemoveNode
}

// nextConfiguration returns the next configuration on the way from c to the given voters, using the same steps as
// package raft.
func nextConfiguration(c raft.Configuration, voters []raft.ID) raft.Configuration {
	var joining []raft.ID
	for _, id := range voters {
		if !c.Has(id) {
			joining = append(joining, id)
		}
	}
	if len(joining) == 0 {
		return raft.Configuration{Voters: voters}
	}
	return raft.Configuration{Voters: c.Voters, Learners: joining, Target: voters}
}

func confState(c raft.Configuration) *pb.ConfState {
	out := &pb.ConfState{}
	for _, id := range c.Voters {
		out.Voters = append(out.Voters, uint64(id))
	}
	for _, id := range c.Learners {
		out.Learners = append(out.Learners, uint64(id))
	}
	return out
}

// Change implements [foreign.FullCore]. A RawNode performs only one step per request, so the caller must repeat the
// request until the change is complete.
func (t *theirs) Change(from raft.Configuration, voters []raft.ID) {
	newest := t.info.configurations[len(t.info.configurations)-1]
	if !t.leads() || newest.index > t.mark.Index || !newest.configuration.Equal(from) {
		return
	}
	t.newest += 2
	next := nextConfiguration(from, voters)
	change := changeOf(from, next)
	change.Context = pack(t.newest, raft.Membership, next.AppendTo(nil))
	_ = t.node.ProposeConfChange(change) // an error means that it is too early for the change
}

// reconfigure applies the membership changes among committed entries. It skips the changes up to the index known, which
// the RawNode started with.
func (t *theirs) reconfigure(entries []*pb.Entry) (any bool) {
	for _, e := range entries {
		i := raft.Index(e.GetIndex())
		if e.GetType() != pb.EntryConfChangeV2 {
			continue
		}
		before := t.mark.Configuration
		t.mark.Configuration = t.info.configuration(i)
		if i > t.known {
			t.node.ApplyConfChange(changeOf(before, t.mark.Configuration))
			any = true
		}
	}
	return any
}
