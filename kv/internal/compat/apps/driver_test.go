package apps_test

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

// A driver is a running process that repeats one step of an application. See [drivers] for its protocol.
type driver struct {
	cmd   *exec.Cmd
	input io.Closer
	steps chan time.Time // the time of each step; closed when the output ends
}

// startDriver starts a driver with further environment variables. It is killed if it outlives the test's patience.
func startDriver(t *testing.T, command []string, port string, variables ...string) *driver {
	return startDriverFor(t, patience, command, port, variables...)
}

func startDriverFor(t *testing.T, limit time.Duration, command []string, port string, variables ...string) *driver {
	servertest.NeedProgram(t, command[0])
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Args = append(cmd.Args, port)
	cmd.Env = append(append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1"), variables...)
	cmd.Stderr = t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // some drivers start workers
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	input, err := cmd.StdinPipe()
	check(t, err)
	output, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())

	d := &driver{cmd: cmd, input: input, steps: make(chan time.Time)}
	go func() {
		defer close(d.steps)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			if lines.Text() == "step" {
				d.steps <- time.Now()
			} else {
				t.Log(lines.Text())
			}
		}
	}()
	t.Cleanup(func() {
		_ = cmd.Cancel() // it fails if all processes have exited
		_ = d.finish()   // the test has already called it, or has failed
	})
	return d
}

// finish closes the driver's input, and waits until it has verified its steps.
func (d *driver) finish() error {
	d.input.Close()
	for range d.steps {
	}
	return d.cmd.Wait()
}
