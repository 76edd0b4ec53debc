package pubsub

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/feed"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
)

// allow makes the actor a user's client, and sets that user's channels.
func (l *linkedFeed) allow(channels string) {
	l.user.Name = "ann"
	l.toFeed(feed.Users{Users: directory.Users{List: []directory.User{{Name: "ann", Rules: "+@all\n" + channels}}}, Confirmed: true})
}

func TestDeniedRequestsDisturbNoOthers(t *testing.T) {
	for seed := range uint64(100) {
		l := newLinkedFeed(seed, 0)
		l.allow("&mine*")
		finished := 0
		for range 3 {
			conn := l.conn.hub.Open(l)
			for range 8 {
				name := fmt.Sprint([]string{"mine", "theirs"}[l.random.IntN(2)], l.random.IntN(2))
				conn.Subscribe(Channel, []string{"mine", name}, func(err error) {
					finished++
					if errors.Is(err, ErrPermission) != strings.HasPrefix(name, "theirs") {
						t.Errorf("seed %d: %s: %v", seed, name, err)
					}
				})
			}
		}
		l.settle()
		if finished != 3*8 {
			t.Errorf("seed %d: %d requests have finished", seed, finished)
		}
	}
}

func TestClientRecoversFromRefusal(t *testing.T) {
	l := newLinkedFeed(1, 0)
	var names []string
	for i := range 300 {
		names = append(names, fmt.Sprint(i, strings.Repeat("x", redis.MaxChannelBytes)))
	}
	l.allow("&*")
	l.conn.Subscribe(Shard, names, nil)
	l.settle()
	l.allow("&mine")
	l.settle()
	l.conn.hub.Open(l).Subscribe(Channel, []string{"mine"}, nil)
	l.settle()
	l.commit(0, store.Event{Kind: store.Published, Name: "mine", Payload: []byte("a")})
	l.settle()
	if !errors.Is(l.conn.err, ErrPermission) || !slices.Equal(l.received, []string{"a"}) {
		t.Errorf("the first subscription has ended with %v, and the second has received %v", l.conn.err, l.received)
	}
}
