package bench

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

// A driverReport is what a driver prints after it has checked that all its jobs have completed.
type driverReport struct {
	Seconds   float64   `json:"seconds"`
	Latencies []float64 `json:"latencies"` // the seconds that it took to add each job
}

// prepareDriver is like [prepareGenerator], for a program that runs a real application at the node of the first route.
// The help of "bench" describes its protocol. Each turn begins with only the idle keys, and lasts until all jobs are done.
func prepareDriver(ctx context.Context, t *target, routes []route, w workload, _ time.Duration) (func() (turn, error), error) {
	if err := t.flush(ctx); err != nil {
		return nil, err
	}
	_, port, _ := net.SplitHostPort(routes[0].address)
	cmd := exec.CommandContext(ctx, w.driver, port, strconv.Itoa(w.Connections), strconv.Itoa(w.Keys))
	var log bytes.Buffer
	cmd.Stderr = &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a driver may start workers
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	input, inputErr := cmd.StdinPipe()
	pipe, outputErr := cmd.StdoutPipe()
	if err := cmp.Or(inputErr, outputErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	failure := func(err error) error {
		return fmt.Errorf("--driver %s: %w; it logged %.1000q", w.driver, err, bytes.TrimSpace(log.Bytes()))
	}
	output := bufio.NewReader(pipe)
	if line, _ := output.ReadString('\n'); line != "ready\n" {
		_ = cmd.Cancel() // it may have exited already
		_ = cmd.Wait()   // completes the log
		return nil, failure(fmt.Errorf("its first line is %.100q instead of \"ready\"", line))
	}
	return func() (turn, error) {
		input.Close()
		var report driverReport
		malformed := json.NewDecoder(output).Decode(&report)
		if malformed != nil {
			pipe.Close() // so that the driver cannot block in a write
		}
		if err := cmp.Or(cmd.Wait(), malformed); err != nil {
			return turn{}, failure(err)
		}
		if len(report.Latencies) != w.Keys || report.Seconds <= 0 {
			return turn{}, failure(fmt.Errorf("it reported %d of %d jobs in %v seconds", len(report.Latencies), w.Keys, report.Seconds))
		}
		return report.turn(), nil
	}, nil
}

func (r driverReport) turn() turn {
	duration := func(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
	t := turn{operations: len(r.Latencies), took: duration(r.Seconds)}
	for _, seconds := range r.Latencies {
		t.latencies = append(t.latencies, duration(seconds))
	}
	return t
}
