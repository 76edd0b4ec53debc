package apps_test

import (
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

var faultCount = flag.Int("faults", 30, "number of kills, freezes and cuts of the master in TestJobs")

const (
	// Each fault lasts for jobFaultTime, and is followed by jobRecoveryTime.
	jobFaultTime, jobRecoveryTime = 6 * time.Second, 12 * time.Second
	// returnTime is the documented time within which an unconfirmed job returns.
	returnTime = 15 * time.Second
)

// jobDrivers keep a backlog of jobs until their input is closed, and then wait until the queue is empty. They append lines with
// an event and a job to the file JOB_LOG: "pushed" after the acknowledgement, "received" when the worker's library has read the
// job, and "ran" when it has started the job.
var jobDrivers = map[string][]string{
	"Sidekiq": {"ruby", "drivers/jobs.rb"},
	"Celery":  {built("apps/python/bin/python"), "drivers/jobs.py"},
}

// A jobCase is a deployment. Without partitions, it is Redis with Sentinel.
type jobCase struct {
	name, partitions string
	redelivers       bool
}

// TestJobs breaks the master while Sidekiq and Celery are busy, and prints what happened to their jobs. With redelivery, it fails
// if an acknowledged job has not reached a worker's library.
func TestJobs(t *testing.T) {
	limit := patience + time.Duration(*faultCount)*2*(jobFaultTime+jobRecoveryTime)
	for _, c := range []jobCase{{"on-1", "1", true}, {"on-16", "16", true}, {"off-1", "1", false}, {"redis", "", false}} {
		t.Run(c.name, func(t *testing.T) {
			if isInside() {
				c.runInside(t, limit)
				return
			}
			t.Parallel()
			output, passed := isolate(t, limit)
			_, _ = t.Output().Write(output)
			if !passed {
				t.Fail()
			}
		})
	}
}

func (c jobCase) runInside(t *testing.T, limit time.Duration) {
	logging.Disable()
	password := rand.Text()
	d := &deployment{hosts: newHosts(t, 3), sentinelPort: sentinelPort, password: password, sentinelPassword: password}
	if c.partitions == "" {
		d.startRedis(t)
	} else {
		d.startUnderstudy(t, c.partitions)
	}
	if c.redelivers {
		operate(t, d.hosts[0], "settings --redeliver on")
	}
	dir, running := t.TempDir(), map[string]*driver{}
	for name, command := range jobDrivers {
		log := filepath.Join(dir, name)
		running[name] = startDriverFor(t, limit, command, fmt.Sprint(sentinelPort), append(d.variables(d.hosts), "JOB_LOG="+log)...)
		servertest.Await(t, "the first job of "+name, func() bool { return len(readJobLog(log)["ran"]) > 0 })
	}
	witness := 0
	for i := range *faultCount {
		master := d.master(t, d.hosts[witness])
		witness = (master + 1) % len(d.hosts)
		breakHost(d.hosts[master], i)
		time.Sleep(jobRecoveryTime)
	}
	time.Sleep(returnTime)
	for name, driver := range running {
		if err := driver.finish(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		c.report(t, name, readJobLog(filepath.Join(dir, name)))
	}
}

// breakHost injects the i-th fault, and ends it.
func breakHost(h *host, i int) {
	switch i % 3 {
	case 0:
		h.signal(syscall.SIGKILL)
		defer h.relaunch()
	case 1:
		h.signal(syscall.SIGSTOP)
		defer h.signal(syscall.SIGCONT)
	default:
		h.cut("10.0.0.0/24")
		defer h.reconnect()
	}
	time.Sleep(jobFaultTime)
}

// readJobLog counts the lines by event and job.
func readJobLog(file string) map[string]map[string]int {
	events := map[string]map[string]int{"pushed": {}, "received": {}, "ran": {}}
	content, _ := os.ReadFile(file) // it is missing until the first event
	for line := range strings.Lines(string(content)) {
		if event, job, isWhole := strings.Cut(line, " "); isWhole {
			events[event][job]++
		}
	}
	return events
}

func (c jobCase) report(t *testing.T, library string, events map[string]map[string]int) {
	var lost, unstarted, repeated int
	for job := range events["pushed"] {
		switch {
		case events["received"][job] == 0:
			lost++
		case events["ran"][job] == 0:
			unstarted++
		case events["ran"][job] > 1:
			repeated++
		}
	}
	t.Logf("%s, %s: %d jobs were acknowledged, %d never reached the library, %d were received but never ran, and %d ran more than once",
		c.name, library, len(events["pushed"]), lost, unstarted, repeated)
	if lost > 0 && c.redelivers {
		t.Fail()
	}
}
