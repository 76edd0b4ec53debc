package resp_test

import (
	"errors"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// simulatedSeeds returns how many seeds a test on a simulated cluster runs.
func simulatedSeeds() int {
	if testing.Short() {
		return 1
	}
	return 2
}

// Workers move jobs from one list to another while leaders crash. Each job arrives once, in order.
func TestBlockingInASimulatedCluster(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: "leader-crash", Seeds: simulatedSeeds()}, func(t *testing.T, c *simtest.Cluster) {
		ctx := t.Context()
		connect := func() *redis.Client {
			return redis.NewClient(&redis.Options{
				Addr: c.Address(), Dialer: c.Dial, MaxRetries: -1,
				MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
			})
		}
		var workers sync.WaitGroup
		defer workers.Wait()
		for range 3 {
			worker := connect()
			defer worker.Close()
			workers.Go(func() {
				for !errors.Is(worker.BLMove(ctx, "{q}todo", "{q}done", "LEFT", "RIGHT", 0).Err(), redis.ErrClosed) {
					time.Sleep(100 * time.Millisecond)
				}
			})
		}
		producer := connect()
		defer producer.Close()
		var pushed, unsure []string
		for i := range 60 {
			if job := strconv.Itoa(i); producer.RPush(ctx, "{q}todo", job).Err() == nil {
				pushed = append(pushed, job)
			} else {
				unsure = append(unsure, job)
			}
			time.Sleep(500 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		done, err := producer.LRange(ctx, "{q}done", 0, -1).Result()
		done = slices.DeleteFunc(done, func(job string) bool { return slices.Contains(unsure, job) })
		if err != nil || len(pushed) == 0 || !slices.Equal(done, pushed) {
			t.Errorf("pushed %v, done %v, %v", pushed, done, err)
		}
	})
}
