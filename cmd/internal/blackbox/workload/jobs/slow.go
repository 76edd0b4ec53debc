package jobs

import (
	"fmt"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/sim/check"
)

// readSlowly takes a long job from a queue of its own, and reads it steadily for longer than a store waits for a confirmation.
func (h *history) readSlowly(c *driver.Client) {
	const parts, mostBytes = 20, 256 << 10
	queue, size := h.queues[0]+":slow", min(c.Conditions.LargeBytes, mostBytes)
	if !c.Do(driver.Write("RPUSH", queue, strings.Repeat("x", size))).OK() {
		return
	}
	d := delivery{Period: driver.Period{From: c.Now()}}
	if !c.Transmit(driver.Encode([]driver.Command{driver.Write("RPOP", queue)})) {
		return
	}
	conn, header := c.Conn, fmt.Sprintf("$%d\r\n", size)
	var got []byte
	for part := make([]byte, size/parts); len(got) < len(header)+size+len("\r\n"); c.SleepAbout(time.Second) {
		var n int
		var err error
		c.Wait(func() {
			_ = conn.SetReadDeadline(time.Now().Add(aftermath)) // a closed connection fails the read as well
			n, err = conn.Read(part)
		})
		if got = append(got, part[:n]...); err != nil || got[0] != '$' {
			return
		}
	}
	d.To = c.Now()
	r := c.Do(driver.Read("LINDEX", queue, 0))
	if r.OK() && len(r.Value.Text) > 0 && !h.mayRepeat(d, c.InjectedFaults(), c.Conditions) {
		c.Failf(check.JobsNotRepeated, "a job returned to its queue while its worker was steadily reading it for %v", d.Length())
	}
}
