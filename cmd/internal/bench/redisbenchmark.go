package bench

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net"
	"os/exec"
	"strings"
	"time"
)

// RedisBenchmarkTests names the test of redis-benchmark for each mix that it can generate.
var RedisBenchmarkTests = map[string]string{"get": "get", "put": "set", FillMix: "set"}

// fillKeyspace is how many keys redis-benchmark chooses from for each key of a fill, so that nearly all are new.
const fillKeyspace = 32

// prepareRedisBenchmark is like [prepareGenerator], for redis-benchmark, which drives only the node of the first route.
// That tool takes a number of requests instead of a duration, so a short trial run estimates how many fit into the
// turn.
func prepareRedisBenchmark(ctx context.Context, t *target, routes []route, w workload, d time.Duration) (func() (turn, error), error) {
	address, requests := routes[0].address, w.Keys
	if load := findEverydayLoad(w.Mix); load != nil {
		return load.prepare(ctx, t, address, w, d)
	}
	drive := func() (turn, error) { return runRedisBenchmark(ctx, address, w, requests) }
	if w.Mix == FillMix {
		w.Keys = fillKeyspace * min(w.Keys, math.MaxInt32/fillKeyspace)
		return drive, t.flush(ctx)
	}
	if t.benchmarkValueBytes != w.ValueBytes { // redis-benchmark uses other key names, so it must fill the server itself
		fill := w
		fill.Mix, fill.Connections, fill.Pipeline = "put", fillConnections, max(1, min(fillBatch, mib/w.ValueBytes))
		if _, err := runRedisBenchmark(ctx, address, fill, 6*w.Keys); err != nil {
			return nil, err
		}
		t.benchmarkValueBytes = w.ValueBytes
	}
	inFlight := w.Connections * w.Pipeline
	trial, err := runRedisBenchmark(ctx, address, w, max(200, 20*inFlight))
	requests = max(inFlight, int(trial.perSecond()*d.Seconds()))
	return drive, err
}

// runRedisBenchmark sends a command, or the workload's built-in test if none is given.
func runRedisBenchmark(ctx context.Context, address string, w workload, requests int, command ...string) (turn, error) {
	host, port, _ := net.SplitHostPort(address)
	args := fmt.Sprintf("--csv -h %s -p %s -c %d -P %d -d %d -r %d -n %d", host, port, w.Connections, w.Pipeline, w.ValueBytes, w.Keys, requests)
	if len(command) == 0 {
		args += " -t " + RedisBenchmarkTests[w.Mix]
	}
	out, err := exec.CommandContext(ctx, w.redisBenchmark, append(strings.Fields(args), command...)...).CombinedOutput()
	out = bytes.TrimSpace(out)
	t := turn{operations: requests}
	var rate, other float64
	if err == nil {
		const figures = 7 // they follow the test's name, which is the command and may hold commas
		cells := strings.Split(string(out[bytes.LastIndexByte(out, '\n')+1:]), ",")
		_, err = fmt.Sscanf(strings.Join(cells[max(len(cells)-figures, 0):], ","), `"%f","%f","%f","%f","%f","%f"`, &rate, &other, &other, &t.p50, &other, &t.p99)
	}
	if err != nil {
		return t, fmt.Errorf("%s %s: %w; it printed %.300q", w.redisBenchmark, args, err, out)
	}
	t.took = max(time.Millisecond, time.Duration(float64(requests)/rate*float64(time.Second))) // redis-benchmark measures in whole milliseconds
	return t, nil
}
