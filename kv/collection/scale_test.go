package collection

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/understudy-kv/understudy/raft/scale"
)

// A scaled collection may begin with the large pages that a snapshot or a bulk command has built.
func TestScaledEditsBuildTreesWithTheSameContent(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	plain := new(Set)
	for i := range 30 {
		plain.Add(fmt.Append(nil, i))
	}
	scaled, u := plain.Clone(), &Undo{Scale: scale.Max}
	for range 500 {
		scaled = Edit(scaled, u)
		member := fmt.Append(nil, r.IntN(40))
		if r.IntN(3) == 0 {
			expect(t, "deleted", scaled.Delete(member), plain.Delete(member))
		} else {
			expect(t, "added", scaled.Add(member), plain.Add(member))
		}
		u.Commit()
		expect(t, "bytes", scaled.Bytes(), plain.Bytes())
	}
	expect(t, "the plain set is one page", plain.root.branch == nil, true)
	expect(t, "the scaled set has three levels", scaled.root.branch != nil && scaled.root.children[0].branch != nil, true)
}
