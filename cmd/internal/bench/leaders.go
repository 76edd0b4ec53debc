package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/directory"
)

// awaitLeaders waits until all nodes have caught up and each partition is led by its assigned
// node. After that no leader changes without a failure.
func awaitLeaders(ctx context.Context, p *processes.Cluster) error {
	const timeout = time.Minute
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the leaders were not on their assigned nodes within %v", timeout))
	defer cancel()
	c, err := p.Dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	w := observer{cluster: p, client: c}
	for ; ctx.Err() == nil; sleep(ctx, 50*time.Millisecond) {
		v, settled := w.views(ctx), true
		for i := range p.Commands {
			settled = settled && v[i].CaughtUp
		}
		m := c.Map().Map
		for partition := range m.Owners {
			leader, assigned := v.leader(partition)+1, int(directory.AssignedLeader(m, partition))
			settled = settled && leader > 0 && (assigned == 0 || leader == assigned)
		}
		if settled {
			return nil
		}
	}
	return context.Cause(ctx)
}
