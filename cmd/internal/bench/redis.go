package bench

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// A redisProcess is a Redis on the loopback interface that syncs each write. It keeps its data and its port across restarts.
type redisProcess struct {
	program, dir string
	port         int
	flags        []string
	stop         func() error // waits for the exit, and may be called again
}

// startRedis runs a Redis with its data in a new directory in parent.
func startRedis(ctx context.Context, program, parent string) (*target, error) {
	r, err := newRedisProcess(ctx, program, parent)
	if err != nil {
		return nil, err
	}
	return &target{facts: facts{Name: "redis"}, addresses: []string{r.address()}, stop: r.remove}, nil
}

func newRedisProcess(ctx context.Context, program, parent string, flags ...string) (*redisProcess, error) {
	ports, err := processes.FreePorts(1)
	if err != nil {
		return nil, err
	}
	dir, err := tempDirIn(parent)
	if err != nil {
		return nil, err
	}
	r := &redisProcess{program: program, dir: dir, port: ports[0], flags: flags}
	if err := r.start(ctx); err != nil {
		r.remove()
		return nil, err
	}
	return r, nil
}

func (r *redisProcess) address() string { return processes.Loopback(r.port) }

// start returns once Redis accepts connections. It may still be loading its data.
func (r *redisProcess) start(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	cmd := exec.CommandContext(ctx, r.program, "--bind", "127.0.0.1", "--port", strconv.Itoa(r.port), "--dir", r.dir,
		"--appendonly", "yes", "--appendfsync", "always", "--save", "", "--loglevel", "warning")
	cmd.Args = append(cmd.Args, r.flags...)
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // so that it stops its child processes
	cmd.WaitDelay = 5 * time.Second
	var exit error
	ended := make(chan struct{})
	go func() {
		exit = cmd.Run()
		close(ended)
		cancel()
	}()
	r.stop = func() error {
		cancel()
		<-ended
		return exit
	}
	for end := time.Now().Add(processes.ReplyTimeout); ctx.Err() == nil && time.Now().Before(end); sleep(ctx, 10*time.Millisecond) {
		if c, err := processes.Dial(ctx, r.address(), nil); err == nil {
			c.Close()
			return nil
		}
	}
	cause := cmp.Or(r.stop(), errors.New("the process exited"))
	return fmt.Errorf("--redis-server %s accepted no connection: %w %s", r.program, cause, bytes.TrimSpace(log.Bytes()))
}

// remove stops Redis and deletes its data.
func (r *redisProcess) remove() {
	_ = r.stop() // it reports the signal
	os.RemoveAll(r.dir)
}
