package apps_test

import (
	"flag"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	partitions = flag.String("partitions", "1 16 "+changing, "partition counts to test, separated by spaces")
	program    = flag.String("program", built("understudy"), "path of the binary to test")
	onRedis    = flag.Bool("redis", false, "test the drivers themselves against redis-server")
)

const (
	// steps is how many steps an application completes before the leader is killed, and again afterwards.
	steps = 30
	// changes is how many changes of the partition count must complete before the kill, and again afterwards. It
	// applies only to runs in which the count changes.
	changes = 3
	// patience is the time limit of each run.
	patience = 3 * time.Minute
)

// Each application has a driver, a process whose last two arguments are the application's name and a port on
// 127.0.0.1. A driver repeats one step of the application's main path, such as enqueuing a job, and prints a line after
// each. When its input is closed, it verifies that every step has had its effect, and exits with status 0. It exits with
// another status after any error, because a client of a surviving node must not notice a failover.
var drivers = []struct {
	command []string
	apps    []string
}{
	{[]string{"ruby", "drivers/sidekiq.rb"}, []string{"sidekiq"}},
	{[]string{"php", "drivers/sessions.php"}, []string{"phpredis"}},
	{[]string{"/usr/bin/python3", "drivers/driver.py"}, []string{"channels-redis"}},
	{
		[]string{built("apps/python/bin/python"), "drivers/driver.py"},
		[]string{"celery", "rq", "django-cache", "django-redis", "redis-py", "redis-py-cache", "redis-cli", "redis-benchmark", "traefik", "exporter"},
	},
	{
		[]string{"node", "drivers/driver.js"},
		[]string{"bullmq", "bee-queue", "socket.io", "connect-redis", "rate-limiter-flexible", "redlock", "keyv", "node-redis-cache"},
	},
	{[]string{built("apps/driver")}, []string{"asynq", "redsync", "rueidis", "go-redis-groups"}},
}

// atStandalonePort are the applications that use the standalone port. The others show that the Redis port serves them too.
var atStandalonePort = []string{"traefik", "exporter", "bee-queue"}

// built returns the path of a binary or directory that make apps has created in bin.
func built(name string) string { return filepath.Join("../../../../bin", name) }

func TestApps(t *testing.T) {
	for _, d := range drivers {
		for _, app := range d.apps {
			command := append(slices.Clone(d.command), app)
			if *onRedis {
				t.Run(app+"/redis", func(t *testing.T) { drive(t, command, startRedis(t), nil, func() {}) })
				continue
			}
			for count := range strings.FieldsSeq(*partitions) {
				t.Run(app+"/"+count+"/calm", func(t *testing.T) { testApp(t, command, count, false) })
				t.Run(app+"/"+count+"/failover", func(t *testing.T) { testApp(t, command, count, true) })
			}
		}
	}
}

func testApp(t *testing.T, command []string, count string, failover bool) {
	nodes := startCluster(t, count)
	leader, follower := roles(t, nodes)
	var r *resizer
	if count == changing {
		r = startResizer(t, follower)
		defer r.stop()
	}
	address := follower.Address
	if slices.Contains(atStandalonePort, command[len(command)-1]) {
		address = follower.Standalone
	}
	drive(t, command, address, r, func() {
		if !failover {
			return
		}
		if now, _ := roles(t, nodes); now != leader {
			t.Fatal("the leader changed before it was killed")
		}
		check(t, leader.Process.Kill())
	})
}

// drive runs a driver against an address, and calls disturb in the middle of its work. The resizer is nil if the
// partition count is fixed.
func drive(t *testing.T, command []string, address string, r *resizer, disturb func()) {
	_, port, err := net.SplitHostPort(address)
	check(t, err)
	var variables []string
	if r != nil {
		variables = append(variables, "PARTITION_COUNT_CHANGES=1")
	}
	d := startDriver(t, command, port, variables...)

	endsOfHalves := []func(){disturb, func() { d.input.Close() }}
	var done, doneBefore, changesBefore int
	for range d.steps {
		done++
		if done == 1 {
			changesBefore = r.completed()
		}
		hasChanged := r == nil || r.completed() >= changesBefore+changes
		if len(endsOfHalves) > 0 && done >= doneBefore+steps && hasChanged {
			endsOfHalves[0]()
			endsOfHalves = endsOfHalves[1:]
			doneBefore, changesBefore = done, r.completed()
		}
	}
	if err := d.finish(); err != nil || len(endsOfHalves) > 0 {
		t.Fatalf("the driver exited after %d steps and %d changes of the partition count: %v", done, r.completed(), err)
	}
	t.Logf("%d steps, %d changes of the partition count", done, r.completed())
}
