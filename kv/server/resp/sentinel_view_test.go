package resp

import (
	"testing"

	"github.com/understudy-kv/understudy/kv/wire"
	"github.com/understudy-kv/understudy/ring"
)

func TestDeputyIsFoundBeforeTheRouterHasTheNewMap(t *testing.T) {
	store := newFake()
	var s sentinel
	s.init(&Config{Self: 1, Store: store, Hearings: func() []wire.Hearing { return nil }})
	defer s.stop()
	s.adopt(ring.Map{
		Epoch: store.Map().Epoch + 1, SentinelMaster: 1,
		Members: []ring.Member{{ID: 1, Standalone: "one:6379"}, {ID: 2, Standalone: "two:6379"}},
	})
	if deputy := s.deputy(s.view()); deputy.Standalone != "two:6379" {
		t.Errorf("the deputy is %+v", deputy)
	}
}
