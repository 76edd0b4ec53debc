package applications

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
)

// carryBallast fills the memory of the nodes before the first lasting fault, and deletes that data once the fault has begun.
// The faulty node may miss the deletion and stay full. The other nodes have free memory, so an OOM reply is no longer service.
func (a *applications) carryBallast(c *driver.Client) {
	const keysPerNode, maxKeys = 16, 200
	c.Timeout = questionTimeout
	value := strings.Repeat("b", c.Conditions.MemoryBytes/keysPerNode)
	var deletions []driver.Command
	for c.Now() < c.Conditions.LastingFrom && len(deletions) < maxKeys && a.continues(c) {
		key := fmt.Sprint(Name, ":ballast:", len(deletions))
		if r := c.Do(driver.Write("SET", key, value)); driver.TimingOf(r, 0).MayHaveRun() {
			deletions = append(deletions, driver.Write("DEL", key))
		} else {
			c.SleepAbout(requestPause)
		}
	}
	c.Sleep(c.Conditions.LastingFrom + time.Second - c.Now())
	for len(deletions) > 0 && a.continues(c) {
		var failed []driver.Command
		for i, r := range c.Pipeline(deletions...) {
			if !r.OK() {
				failed = append(failed, deletions[i])
			}
		}
		deletions = failed
		c.Disconnect()
	}
	a.fullUntil = c.Now()
}
