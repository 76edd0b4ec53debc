package libraries_test

import (
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

const (
	// recoveryTime exceeds the 15 seconds that Redis takes to notice a dead master, plus the minute for which go-redis keeps its slots.
	recoveryTime = 90 * time.Second
	// firstTag puts a key into slot 3300. Its master is the first in CLUSTER SLOTS, as the leader of a single partition always is.
	firstTag = "{b}"
)

var clusterModes = []string{"mixed", "strict"}

// startDefaultCluster starts three nodes with the defaults of init and the chart: one partition, and only the Redis port.
func startDefaultCluster(t *testing.T, mode string) []servertest.Node {
	return servertest.StartCluster(t, servertest.ClusterConfig{Program: program, Init: true, Flags: []string{"--cluster-mode", mode}})
}

// A library with default settings must leave a master that is gone, if it does so in a Redis Cluster of three masters.
func TestFailover(t *testing.T) {
	for fault, signal := range map[string]os.Signal{"kill": os.Kill, "graceful stop": syscall.SIGTERM} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			required := slices.Sorted(maps.Keys(clusterWriters(1))) // all, if the control does not run
			t.Run("Redis", func(t *testing.T) { required = failOverRedis(t, signal) })
			for _, mode := range clusterModes {
				t.Run(mode, func(t *testing.T) {
					recovered := failOverUnderstudy(t, mode, signal)
					for _, library := range required {
						if !slices.Contains(recovered, library) {
							t.Errorf("%s did not recover within %v", library, recoveryTime)
						}
					}
				})
			}
		})
	}
}

func failOverRedis(t *testing.T, signal os.Signal) (recovered []string) {
	nodes := startRedisCluster(t)
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.address)
	}
	return recoverFrom(t, addresses, func(master int) {
		if signal != os.Kill {
			servertest.Dial(t, addresses[master]).Send("SHUTDOWN")
			time.Sleep(time.Second)
		}
		nodes[master].stop()
	})
}

func failOverUnderstudy(t *testing.T, mode string, signal os.Signal) (recovered []string) {
	nodes := startDefaultCluster(t, mode)
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.Address)
	}
	return recoverFrom(t, addresses, func(master int) {
		check(t, nodes[master].Process.Signal(signal))
		_, err := nodes[master].Process.Wait()
		check(t, err)
	})
}

// recoverFrom lets all libraries write to one slot, stops that slot's master, and returns the libraries whose writes succeed again.
func recoverFrom(t *testing.T, addresses []string, stopMaster func(index int)) (recovered []string) {
	succeeded := map[string]*atomic.Int64{}
	var stops []func()
	defer func() {
		var stopping sync.WaitGroup
		for _, stop := range stops {
			stopping.Go(stop)
		}
		stopping.Wait()
	}()
	for library, start := range clusterWriters(1) { // with several threads, redis-py may recover by chance
		count := new(atomic.Int64)
		succeeded[library] = count
		stops = append(stops, start(t, addresses, firstTag, func(outcome string) {
			if outcome == "ok" {
				count.Add(1)
			}
		}))
	}
	for library, count := range succeeded {
		await(t, library+" writes", func() bool { return count.Load() >= rounds })
	}
	stopMaster(slices.Index(addresses, firstMaster(t, addresses[0])))
	stopped := time.Now()
	time.Sleep(time.Second) // until the last replies of the old master are counted
	for _, count := range succeeded {
		count.Store(0)
	}
	for len(succeeded) > 0 && time.Since(stopped) < recoveryTime {
		time.Sleep(100 * time.Millisecond)
		for library, count := range succeeded {
			if count.Load() >= rounds {
				t.Logf("%s has recovered after %v", library, time.Since(stopped).Round(time.Second))
				recovered = append(recovered, library)
				delete(succeeded, library)
			}
		}
	}
	return recovered
}

func firstMaster(t *testing.T, address string) string {
	master := servertest.Dial(t, address).Do("CLUSTER", "SLOTS").Items[0].Items[2].Items
	return net.JoinHostPort(string(master[0].Text), string(master[1].Text))
}
