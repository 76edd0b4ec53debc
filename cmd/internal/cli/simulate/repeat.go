package simulate

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/sim/campaign"
	"github.com/understudy-kv/understudy/sim/plan"
)

// A process is the [campaign.Repeater] of 'sim run'. It runs this binary again with different GOMAXPROCS and GOGC,
// which must not change a run.
type process struct{}

func (process) command(ctx context.Context, flags ...string) (*exec.Cmd, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	threads := 1
	if runtime.GOMAXPROCS(0) == 1 {
		threads = 4
	}
	cmd := exec.CommandContext(ctx, program, append([]string{"sim", "repeat"}, flags...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that it can remove its temporary files
	cmd.WaitDelay = campaign.InterruptTimeout
	cmd.Env = append(os.Environ(), fmt.Sprintf("GOMAXPROCS=%d", threads), "GOGC=50")
	return cmd, nil
}

// Hash implements [campaign.Repeater].
func (p process) Hash(ctx context.Context, of plan.Plan) (hash uint64, err error) {
	cmd, err := p.command(ctx)
	if err != nil {
		return 0, err
	}
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(of.Encode()), &stderr
	out, err := cmd.Output()
	if err != nil {
		return 0, failureOf(err, stderr.String())
	}
	if _, err := fmt.Sscanf(string(out), "%x", &hash); err != nil {
		return 0, fmt.Errorf("unexpected output %q", out)
	}
	return hash, nil
}

// Trace implements [campaign.Repeater].
func (p process) Trace(ctx context.Context, of plan.Plan, read func(io.Reader) error) error {
	cmd, err := p.command(ctx, "--events")
	if err != nil {
		return err
	}
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(of.Encode()), &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	failed := read(out)
	_, drained := io.Copy(io.Discard, out)
	if err := cmd.Wait(); err != nil {
		return failureOf(err, stderr.String())
	}
	if failed != nil {
		return failed
	}
	return drained
}

// failureOf adds the last line of a process's standard error to its exit error.
func failureOf(err error, stderr string) error {
	lines := strings.Split(strings.TrimSpace(stderr), "\n")
	return fmt.Errorf("%w: %s", err, lines[len(lines)-1])
}

// newSimRepeat returns the hidden subcommand that a [process] runs.
func newSimRepeat() *cobra.Command {
	var events bool
	cmd := &cobra.Command{
		Use:    "repeat",
		Short:  "Run the plan on standard input and print its trace hash",
		Hidden: true,
		Args:   cli.Exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			text, err := io.ReadAll(cmd.InOrStdin())
			if err != nil {
				return err
			}
			p, err := plan.Parse("standard input", text)
			if err != nil {
				return cli.Usage(err)
			}
			env := environment.Until(cmd.Context())
			if events {
				return campaign.WriteTrace(cmd.OutOrStdout(), env, p)
			}
			r := env.Run(p)
			if env.Interrupted() {
				return interrupted(r)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%016x\n", r.Hash)
			return nil
		},
	}
	cmd.Flags().BoolVar(&events, "events", false, "print every event, preceded by the trace hash up to that event")
	return cmd
}
