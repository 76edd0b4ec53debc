package redis_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/understudy-kv/understudy/kv/store"
)

func TestBitopAcrossChunks(t *testing.T) {
	const chunk = 64 << 10
	r, random := newReplica(t), rand.NewChaCha8([32]byte{})
	for _, lengths := range [][2]int{{1, chunk + 33}, {2*chunk + 7, chunk}, {chunk + 40, 3 * chunk}, {chunk, 0}} {
		longest := max(lengths[0], lengths[1])
		a, b := make([]byte, longest), make([]byte, longest)
		random.Read(a[:lengths[0]])
		random.Read(b[:lengths[1]])
		r.run(store.Op{Kind: store.Put, Key: []byte("a"), Value: a[:lengths[0]]})
		r.run(store.Op{Kind: store.Put, Key: []byte("b"), Value: b[:lengths[1]]})
		var and, or, xor, not []byte
		for i := range longest {
			and, or, xor, not = append(and, a[i]&b[i]), append(or, a[i]|b[i]), append(xor, a[i]^b[i]), append(not, ^a[i])
		}
		for arguments, want := range map[string][]byte{"AND c a b": and, "OR c a b": or, "XOR c a b": xor, "NOT c a": not[:lengths[0]]} {
			r.do("BITOP " + arguments)
			if got := r.run(store.Op{Kind: store.Get, Key: []byte("c")}).Value; !bytes.Equal(got, want) {
				t.Errorf("BITOP %s is wrong for the lengths %v", arguments, lengths)
			}
		}
	}
}

func TestSortWithLimitReturnsAPartOfTheWholeOrder(t *testing.T) {
	r, random := newReplica(t), rand.New(rand.NewPCG(1, 0))
	for range 500 {
		r.do(fmt.Sprint("RPUSH l ", random.IntN(300)))
	}
	for _, options := range []string{"ASC", "DESC", "ALPHA", "ALPHA DESC"} {
		r.do("SORT l " + options + " STORE all")
		for _, limit := range [][2]int{{0, 1}, {3, 10}, {61, 61}} {
			got := r.do(fmt.Sprintf("SORT l %s LIMIT %d %d", options, limit[0], limit[1]))
			if want := r.do(fmt.Sprintf("LRANGE all %d %d", limit[0], limit[0]+limit[1]-1)); got != want {
				t.Errorf("%s with the limit %v gave %s, want %s", options, limit, got, want)
			}
		}
	}
}
