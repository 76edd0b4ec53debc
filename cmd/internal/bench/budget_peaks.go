package bench

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// maxExcess is how far a node may exceed its budget before the load is stopped, to protect the machine.
const maxExcess = 512 * mib

// A peakWatch follows the memory of the nodes during one load. The kernel records the peak resident size, so that is
// never missed. The samples add the socket queues, keep the peaks of processes that the load kills, and trigger heap profiles.
type peakWatch struct {
	run      *budgetRun
	cpu      [budgetNodes]time.Duration // at the start of the load
	stop     context.CancelFunc
	watchers sync.WaitGroup
	failures [budgetNodes]error
}

// watchPeaks resets the peaks of the nodes, and starts to watch them. It calls abort if a node is far above its budget.
func (r *budgetRun) watchPeaks(ctx context.Context, load string, abort func(error)) (*peakWatch, error) {
	w := &peakWatch{run: r}
	r.resident, r.queued = make([]int64, budgetNodes), 0
	for i := range budgetNodes {
		if err := r.cluster.ResetPeak(i); err != nil {
			return nil, fmt.Errorf("cannot reset the peak resident size, which needs Linux: %w", err)
		}
		w.cpu[i] = r.cluster.CPUOf(i)
	}
	ctx, w.stop = context.WithCancel(ctx)
	for i := range budgetNodes {
		w.watchers.Go(func() {
			for ; ctx.Err() == nil; sleep(ctx, sampleEvery) {
				if r.peak(i) > int64(r.Budget.Budget)+maxExcess {
					abort(fmt.Errorf("the load was stopped, because node %d was %v above its budget", i+1, ByteSize(maxExcess)))
				}
			}
		})
		w.watchers.Go(func() { r.sampleSockets(ctx, i) })
		if r.Profiles != "" {
			file := filepath.Join(r.Profiles, fmt.Sprintf("%s-%d.pprof", load, i+1))
			w.watchers.Go(func() { w.failures[i] = r.profile(ctx, i, file) })
		}
	}
	return w, nil
}

// finish ends the watch. It returns the peak of each node, the CPU seconds of the busiest node, and the first of
// failure and its own failures.
func (w *peakWatch) finish(failure error) (peaks []int64, cpu float64, err error) {
	w.stop()
	w.watchers.Wait()
	for i := range budgetNodes {
		peaks = append(peaks, w.run.peak(i))
		used := w.run.cluster.CPUOf(i)
		if !w.run.restarted[i] {
			used -= w.cpu[i]
		}
		cpu = max(cpu, used.Seconds())
	}
	w.run.restarted = [budgetNodes]bool{}
	return peaks, cpu, cmp.Or(failure, cmp.Or(w.failures[:]...))
}

// sampleSockets raises the peak of node i to its resident size plus its socket queues, until ctx ends. With thousands of
// connections a sample is slow, so the samples take at most a tenth of the time.
func (r *budgetRun) sampleSockets(ctx context.Context, i int) {
	for ctx.Err() == nil {
		began, pid := time.Now(), 0
		r.mu.Lock()
		if cmd := r.cluster.Commands[i]; cmd != nil {
			pid = cmd.Process.Pid
		}
		r.mu.Unlock()
		if pid != 0 {
			queued := processes.SocketQueues(pid)
			r.mu.Lock()
			r.resident[i] = max(r.resident[i], r.cluster.Resident(i)+queued)
			r.queued = max(r.queued, queued)
			r.mu.Unlock()
		}
		sleep(ctx, max(sampleEvery, 9*time.Since(began)))
	}
}

// peak returns the most memory that any process of node i has had during the load.
func (r *budgetRun) peak(i int) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.resident[i] = max(r.resident[i], r.cluster.ProcStatus(i, "VmHWM:"))
	return r.resident[i]
}

// kill kills node i, and keeps its peak.
func (r *budgetRun) kill(i int) {
	r.peak(i)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cluster.End(i, os.Kill)
}

// revive starts a node that was killed.
func (r *budgetRun) revive(i int) error {
	r.restarted[i] = true
	return r.change(func() error { return r.cluster.Start(i) })
}

// profile writes a heap profile of node i to a file whenever the node's peak has grown, until ctx ends. A profile shows
// the objects that were live in the last garbage collection.
func (r *budgetRun) profile(ctx context.Context, i int, file string) error {
	const interval = 200 * time.Millisecond
	var profiled int64
	for ; ctx.Err() == nil; sleep(ctx, interval) {
		peak := r.peak(i)
		if peak <= profiled {
			continue
		}
		profile, err := download(ctx, "http://"+r.cluster.HTTP[i]+"/debug/pprof/heap")
		if err != nil {
			continue // the load has stopped the node
		}
		if err := os.WriteFile(file, profile, 0o600); err != nil {
			return err
		}
		profiled = peak
	}
	return nil
}

func download(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", url, response.Status)
	}
	return io.ReadAll(response.Body)
}
