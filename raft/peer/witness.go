package peer

import (
	"cmp"
	"slices"

	"github.com/understudy-kv/understudy/raft"
)

// A replica that has installed another replica's snapshot has also copied any damage in it, so their agreement proves
// nothing. Each replica therefore names a witness, which is the replica that has computed its state:
//
//   - A replica that has applied the whole log is its own witness.
//   - A snapshot records the witness of its state, and a replica that loads it takes over that witness. The witness thus
//     passes to copies of copies, and survives a restart.
//   - A comparison that finds all replicas equal makes each of them its own witness again. That is not stored before the
//     replica's next snapshot, so a restart may make it a copy until the next comparison.
//
// Earlier releases record and send no witness. Their replicas count as their own witnesses.

// A testimony is the hash that one replica reports for its state.
type testimony struct {
	hash    uint64
	witness raft.ID
}

// testimonies holds what each replica has reported for the state after one entry.
type testimonies map[raft.ID]testimony

func (t testimonies) add(from, witness raft.ID, hash uint64) {
	t[from] = testimony{hash, cmp.Or(witness, from)}
}

// count returns how many of the voters have reported a hash.
func (t testimonies) count(hash uint64, voters []raft.ID) (agreeing int) {
	for _, id := range voters {
		if reported, known := t[id]; known && reported.hash == hash {
			agreeing++
		}
	}
	return agreeing
}

// confirm reports whether a hash has a majority of the voters, and of their witnesses. Voters that share a witness count
// once if they agree. A voter that has not reported counts as a witness against the hash. It takes at least two
// witnesses, because a group's only voter is no more credible than its learner.
func (t testimonies) confirm(hash uint64, voters []raft.ID) bool {
	var seen []testimony
	agreeing, others := 0, 0
	for _, id := range voters {
		reported, known := t[id]
		switch {
		case !known:
			others++
		case slices.Contains(seen, reported):
		case reported.hash == hash:
			agreeing++
		default:
			others++
		}
		seen = append(seen, reported)
	}
	return 2*t.count(hash, voters) > len(voters) && agreeing >= 2 && agreeing > others
}
