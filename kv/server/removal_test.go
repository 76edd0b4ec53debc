package server

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/servertest"
	"github.com/understudy-kv/understudy/ring"
)

// If a command ran without a reply, a pop would lose its job. The counter would then exceed the number of replies.
func TestRemovedNodeAnswersEveryCommandThatItHasStarted(t *testing.T) {
	cluster := local(t, LocalConfig{Nodes: 4, Partitions: 1})
	removed := cluster.Node(4)
	var answered atomic.Int64
	var workers sync.WaitGroup
	for i := range 8 {
		c := servertest.Dial(t, []string{removed.RedisAddr(), removed.StandaloneAddr()}[i%2])
		workers.Go(func() {
			const pipeline = 20
			for {
				_, _ = c.Write([]byte(strings.Repeat("INCR counter\r\n", pipeline))) // if it fails, so does the read
				for range pipeline {
					if v, err := c.TryReceive(); err != nil || v.IsError() {
						return
					}
					answered.Add(1)
				}
			}
		})
	}
	servertest.Await(t, "the first replies", func() bool { return answered.Load() > 0 })
	must(0, cluster.Node(1).router.submitAdmin(soon(t), directory.Command{Kind: directory.Remove, Nodes: []ring.NodeID{4}}))
	if err := removed.Wait(); !errors.Is(err, ErrRemoved) {
		t.Fatalf("the node has ended with %v", err)
	}
	workers.Wait()
	servertest.Dial(t, cluster.Node(1).RedisAddr()).Expect("INCRBY counter 0", fmt.Sprintf(":%d\r\n", answered.Load()))
}
