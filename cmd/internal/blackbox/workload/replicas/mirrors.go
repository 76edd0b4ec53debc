package replicas

import (
	"context"
	"errors"
	"strconv"

	goclient "github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/replicas/session"
)

const mirroredPrefix = "replicas:mirrored:"

// counters are the keys that a Go client reads. A transaction increments all of them, and mirrors cover all but the last.
var counters = []string{mirroredPrefix + "{a}", mirroredPrefix + "{a}2", mirroredPrefix + "b", mirroredPrefix + "c", "replicas:unmirrored"}

// incrementCounters keeps the counters equal. A script is refused as a whole if a store is full.
func incrementCounters(c *driver.Client) {
	const script = "local n = (redis.call('GET', KEYS[1]) or 0) + 1 for _, key in ipairs(KEYS) do redis.call('SET', key, n) end return n"
	for c.TakePause() {
		c.Send(driver.Plain, driver.Write("EVAL", script, len(counters), counters))
	}
}

// readMirrored reads the counters in a session of a Go client with two overlapping mirrors. They must never fall, and one MGet
// must find them equal.
func readMirrored(c *driver.Client) {
	var client *goclient.Client
	c.Wait(func() { client = c.GoClient() })
	for _, prefix := range []string{mirroredPrefix, counters[0]} {
		var m *goclient.Mirror
		err := error(goclient.ErrUnavailable)
		for errors.Is(err, goclient.ErrUnavailable) && c.TakePause() {
			c.Wait(func() { m, err = client.Mirror(c.Ctx, prefix) })
		}
		if err != nil {
			checkReadError(c, err)
			return
		}
		defer m.Close()
	}
	s, highest := client.Session(goclient.SessionConfig{}), 0
	for c.TakePause() {
		for range 8 {
			first := c.Rand.IntN(len(counters))
			keys := counters[first:min(first+1+c.Rand.IntN(3), len(counters))]
			values, err := readCounters(c, s, keys)
			if err != nil {
				checkReadError(c, err)
				break
			}
			n, _ := strconv.Atoi(values[keys[0]]) // an absent counter is zero
			for _, key := range keys {
				if n < highest || values[key] != values[keys[0]] {
					c.Failf(session.Sequential, "a session with mirrors had seen the count %d, and then read %v for %q", highest, values, keys)
					return
				}
			}
			highest = n
		}
	}
}

func readCounters(c *driver.Client, s *goclient.Session, keys []string) (values map[string]string, err error) {
	ctx, cancel := context.WithTimeout(c.Ctx, c.Duration)
	defer cancel()
	c.Wait(func() {
		if len(keys) > 1 {
			values, err = s.MGet(ctx, keys...)
		} else {
			values = map[string]string{}
			values[keys[0]], _, err = s.GetString(ctx, keys[0])
		}
	})
	return values, err
}

func checkReadError(c *driver.Client, err error) {
	if !errors.Is(err, goclient.ErrUnavailable) && !errors.Is(err, goclient.ErrOverloaded) {
		c.Failf(driver.ErrorsDocumented, "a Go client with mirrors got an error that a valid read cannot have: %v", err)
	}
}
