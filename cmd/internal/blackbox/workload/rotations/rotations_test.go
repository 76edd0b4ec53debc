package rotations

import (
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver/drivertest"
)

func TestOnlyTheNextElementIsAccepted(t *testing.T) {
	for reply, want := range map[string]string{
		"+k/1 k/1 ":        "",
		"-UNKNOWN timeout": "",
		"+k/2 k/2 ":        LongRepliesExact,
		"+k/1 ":            LongRepliesExact,
	} {
		l := list{key: "k", bytes: 4, rotations: 1}
		move := func(c *driver.Client) { l.observe(c, c.Do(driver.Write("LMOVE"))) }
		if got := drivertest.AgainstCanned(t, drivertest.CannedCluster{"LMOVE": reply}, driver.Conditions{}, move); got != want {
			t.Errorf("%s: got %q, want %q", reply, got, want)
		}
	}
}
