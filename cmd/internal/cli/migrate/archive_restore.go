package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/archive"
	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/raft"
)

type restoreFlags struct {
	output   backupFlags // only those that describe the file
	at       string
	patterns []string
}

func newArchiveRestore() *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use:   "restore DIR FILE --at TIME",
		Short: "Write a backup of any moment in an archive",
		Long: `Write the cluster's data as it was at TIME to FILE, in the format of 'understudy backup'. The
file holds no half of a transaction. No cluster is needed, and none is changed. Load the file
with 'understudy import', or with Redis.

TIME has one of these forms. Without a zone, it is in this machine's time zone.
  2026-03-14T15:09:26Z      RFC 3339
  '2026-03-14 15:09'        a date and time; also '14 Mar 2026 3:09pm' or 'yesterday 15:09 UTC'
  '10m ago'                 also '2 hours ago' or -5m; a capital M is a month
  now                       waits a few seconds for a running 'archive follow'
  latest                    the end of the archive
  1773500966535897931       a position from 'archive list'

FILE is replaced only when the backup is complete. If FILE is -, the backup goes to standard
output. The command needs memory for the largest partition.`,
		Example: `  understudy archive restore /var/backups/archive before.rdb --at '2026-03-14 15:09'
  understudy archive restore /var/backups/archive carts.rdb --at '10m ago' --match 'cart:*'`,
		Args: cli.Exactly(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if slices.Contains(f.patterns, "") || (cmd.Flags().Changed("match") && len(f.patterns) == 0) {
				return cli.Usage(errors.New("--match is empty; give a pattern, such as --match 'cart:*'"))
			}
			err := f.run(cmd.Context(), args[0], args[1], cmd.OutOrStdout(), cmd.ErrOrStderr())
			if err != nil && cmd.Context().Err() != nil {
				return &cli.ExitError{Code: cli.ExitInterrupted, Cause: errors.New("interrupted; no file was replaced")}
			}
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.at, "at", "", "`time` or position to restore, or latest")
	flags.StringArrayVar(&f.patterns, "match", nil, "glob-style `pattern` of the keys to restore, as for SCAN; may be repeated (default: all keys and libraries)")
	f.output.addOutput(flags)
	cli.NotFromEnvironment(flags, "at", "match")
	return cmd
}

func (f *restoreFlags) run(ctx context.Context, dir, name string, out, errs io.Writer) error {
	began := time.Now()
	a, at, err := f.find(ctx, dir, began)
	if err != nil {
		return err
	}
	target, err := newBackupTarget(name, out, errs, &f.output)
	if err != nil {
		return cli.Usage(err)
	}
	defer target.discard()
	if !f.output.asJSON {
		fmt.Fprintf(errs, "restoring %s\n", describeMoment(at, began))
	}

	bar := stepBar{ctx: ctx, line: cli.NewStatusLine(errs)}
	defer bar.line.Clear()
	moment, err := a.At(at, bar.step("step 1 of 2: checking"))
	if err != nil {
		return explainRestore(fmt.Errorf("cannot restore %s: %w", formatStamp(at), err), a, dir, at)
	}
	defer moment.Close()
	moment.Observe(bar.step("step 2 of 2: rebuilding"))
	result, err := moment.Cut.WriteFile(ctx, archive.TimeOf(at).UTC(), moment, target.file, backup.Options{Select: f.selection()})
	if err != nil {
		return explainRestore(fmt.Errorf("the restore failed, and no file was replaced: %w", err), a, dir, at)
	}
	bar.line.Clear()

	report := newBackupReport(target.name(result.Time), result)
	report.Position = moment.Cut.Stamp
	if result.Keys == 0 && len(f.patterns) > 0 {
		report.warn("no key matches --match at that moment")
	}
	users, known := addMetadata(report, moment.Metadata)
	report.addStoredSettings(result)
	if missing := began.Sub(archive.TimeOf(at)); f.isNow() && missing > 0 {
		report.warn("the archive ends %v before now, so later writes are missing", missing.Round(time.Second))
	}
	if err := f.output.save(ctx, target, report, began, users, known); err != nil {
		return err
	}
	if target.isStandardOutput() {
		out = errs
	}
	return report.print(out, errs, f.output.asJSON)
}

// explainRestore adds to an error what the archive can restore, and whether a running follower has removed the moment.
func explainRestore(err error, a *archive.Archive, dir string, at raft.Stamp) error {
	if !errors.Is(err, archive.ErrMissing) {
		return withRanges(err, a)
	}
	current, openErr := archive.Open(archive.Directory(dir))
	if openErr == nil && len(current.Problems()) == 0 && current.Bases() > 0 && current.Ranges()[0].From > at {
		return withRanges(fmt.Errorf("%w\nThe moment has just become older than --keep, so 'archive follow' has removed it", err), current)
	}
	return withRanges(err, a)
}

// find opens the archive, and resolves --at.
func (f *restoreFlags) find(ctx context.Context, dir string, now time.Time) (*archive.Archive, raft.Stamp, error) {
	text := strings.TrimSpace(f.at)
	if text == "" {
		return nil, 0, cli.Usage(errors.New("--at is missing; give a time such as '10m ago', a position from 'archive list', or latest"))
	}
	isLatest := strings.EqualFold(text, "latest") || f.isNow()
	var at time.Time
	if !isLatest {
		var err error
		if at, err = parseLocalMoment(text, now); err != nil {
			return nil, 0, cli.Usage(fmt.Errorf("--at %q: %w", text, err))
		}
	}
	a, err := openArchive(dir)
	if err != nil || !isLatest {
		return a, raft.Stamp(at.UnixNano()), err
	}
	latest, err := a.Latest()
	if err != nil {
		return nil, 0, withRanges(fmt.Errorf("cannot restore the latest moment: %w", err), a)
	}
	if !f.isNow() {
		return a, latest, nil
	}
	if end := archive.TimeOf(latest); end.Before(now) && time.Since(end) < followerSilence && ctx.Err() == nil {
		cli.Sleep(ctx, 500*time.Millisecond)
		return f.find(ctx, dir, now)
	}
	return a, min(latest, raft.Stamp(now.UnixNano())), nil
}

// followerSilence is the age of an archive's end from which no follower seems to run. An idle archive advances every ten seconds.
const followerSilence = 15 * time.Second

func (f *restoreFlags) isNow() bool { return strings.EqualFold(strings.TrimSpace(f.at), "now") }

// describeMoment shows a moment in several ways, so that a misunderstanding stands out.
func describeMoment(at raft.Stamp, now time.Time) string {
	t, text := archive.TimeOf(at), formatStamp(at)
	if _, offset := t.Zone(); offset != 0 {
		text += " = " + t.UTC().Format(momentLayout)
	}
	age := now.Sub(t).Round(time.Second)
	if age < 0 {
		return fmt.Sprintf("%s, which is %v in the future", text, -age)
	}
	return fmt.Sprintf("%s, which was %v ago", text, age)
}

func (f *restoreFlags) selection() func(db int, key string) bool {
	if len(f.patterns) == 0 {
		return nil
	}
	return func(_ int, key string) bool {
		return slices.ContainsFunc(f.patterns, func(pattern string) bool { return redis.Match([]byte(pattern), key) })
	}
}

// addMetadata adds the archived settings to a report, and returns the users as an ACL file.
func addMetadata(report *backupReport, encoded []byte) (users []byte, known bool) {
	var m archivedMetadata
	if json.Unmarshal(encoded, &m) != nil {
		report.warn("the users and settings of that moment are not in the archive")
		report.UsersUnsaved = true
		return nil, false
	}
	report.Users, report.Level, report.Nodes, report.Settings = m.Users, m.Level, m.Nodes, m.Settings
	report.Warnings = append(report.Warnings, m.Warnings...)
	return m.ACL, true
}

// A stepBar draws a progress bar for each step of a long command. A short command shows nothing.
type stepBar struct {
	ctx   context.Context
	line  *cli.StatusLine
	shown time.Time
}

// step returns the progress of the next step, which ends when the context does.
func (b *stepBar) step(name string) archive.Progress {
	b.shown = cmp.Or(b.shown, time.Now())
	return func(done, total int64) error {
		if time.Since(b.shown) >= b.line.Every {
			b.shown = time.Now()
			share := float64(done) / float64(max(total, 1))
			figures := fmt.Sprintf("%3d%% of %s", int(100*share), fileSize(total))
			b.line.Show(name+" "+figures, func(width int) string {
				cells := max(min(width-len(name)-len(figures)-4, 40), 0)
				filled := int(share * float64(cells))
				text := fmt.Sprintf("%s [%s%s] %s", name, strings.Repeat("=", filled), strings.Repeat(" ", cells-filled), figures)
				return text[:min(len(text), width)]
			})
		}
		return context.Cause(b.ctx)
	}
}
