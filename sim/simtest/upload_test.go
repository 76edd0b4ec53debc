package simtest_test

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/sim/simtest"
)

// With small thresholds, these values are written as drafts.
func TestUploadsAreAtomicUnderFaults(t *testing.T) {
	skipIfShort(t)
	for _, scenario := range []string{"sessions", "changing-partitions"} {
		t.Run(scenario, func(t *testing.T) {
			simtest.Run(t, simtest.Config{Scenario: scenario, Scaled: true, Seeds: 4}, interruptUploads)
		})
	}
}

func interruptUploads(t *testing.T, c *simtest.Cluster) {
	const size = 200 << 10
	db := c.Client()
	possible := map[byte]bool{0: true} // the bytes of which the value may consist; zero stands for no value
	for round := byte(1); round <= 24; round++ {
		time.Sleep(500 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond<<(2*(round%8)))
		_, err := db.Upload(ctx, "k", bytes.NewReader(bytes.Repeat([]byte{round}, size)))
		cancel()
		if err == nil {
			delete(possible, 0)
		}
		possible[round] = err == nil || errors.Is(err, client.ErrUnknown)

		var value bytes.Buffer
		_, found, readErr := db.Download(t.Context(), "k", &value)
		switch b := value.Bytes(); {
		case readErr != nil:
		case !found && !possible[0]:
			t.Errorf("the value is gone after upload %d (error %v)", round, err)
		case found && (len(b) != size || bytes.Count(b, b[:1]) != size || !possible[b[0]]):
			t.Errorf("the value has %d bytes and begins with %.1v after upload %d (error %v)", len(b), b[:min(len(b), 1)], round, err)
		}
	}
}
