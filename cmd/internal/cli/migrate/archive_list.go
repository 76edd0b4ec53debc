package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/archive"
	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft"
)

func newArchiveList() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "list DIR",
		Short: "Show the restorable ranges, the gaps and the flushes of an archive",
		Long: `Show which moments an archive can restore, and each FLUSHALL and FLUSHDB in them. To undo a
flush, give the position before it to 'archive restore --at'. Times are in the local time zone.

The command reads only the ends of each complete file. 'archive verify' reads everything.`,
		Example: `  understudy archive list /var/backups/archive`,
		Args:    cli.Exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := openArchive(args[0])
			if err != nil {
				return err
			}
			return newArchiveListing(a).print(cmd.OutOrStdout(), cmd.ErrOrStderr(), asJSON)
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	return cmd
}

func newArchiveVerify() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "verify DIR",
		Short: "Replay a whole archive, and compare it with the replicas' hashes",
		Long: `Check every file of an archive, replay all its writes, and compare the result with the hashes
that the replicas had at the time. The command then prints what 'archive list' prints, and
exits with 1 if anything is damaged or missing. It needs memory for the largest partition.`,
		Example: `  understudy archive verify /var/backups/archive`,
		Args:    cli.Exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			err := verifyArchive(cmd.Context(), args[0], cmd.OutOrStdout(), cmd.ErrOrStderr(), asJSON)
			if err != nil && cmd.Context().Err() != nil {
				return &cli.ExitError{Code: cli.ExitInterrupted, Cause: errors.New("interrupted")}
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	return cmd
}

func verifyArchive(ctx context.Context, dir string, out, errs io.Writer, asJSON bool) error {
	a, err := openArchive(dir)
	if err != nil {
		return err
	}
	bar := stepBar{ctx: ctx, line: cli.NewStatusLine(errs)}
	var previous *store.Store
	verified, err := a.Verify(archive.VerifyOptions{
		Empty: func(int) *store.Store {
			if previous != nil {
				previous = nil
				runtime.GC() // frees the last partition before the next one is loaded
			}
			previous = store.New()
			return previous
		},
		Progress: func(base, bases int, replaying bool) archive.Progress {
			step := "checking"
			if replaying {
				step = "replaying"
			}
			return bar.step(fmt.Sprintf("base %d of %d: %s", base, bases, step))
		},
	})
	bar.line.Clear()
	if err != nil {
		return fmt.Errorf("cannot verify the archive: %w", err)
	}
	listing := newArchiveListing(a)
	listing.Verified = &verifiedListing{verified.Bytes, verified.Hashes}
	if err := listing.print(out, errs, asJSON); err != nil {
		return err
	}
	if len(listing.Problems) > 0 {
		return errors.New("parts of the archive cannot be restored; copy missing or damaged files from a backup, or restart 'archive follow' with --new-base")
	}
	return nil
}

// An archiveListing is the JSON output of list and verify. Positions are strings, because they exceed the integers of
// JavaScript.
type archiveListing struct {
	Cluster   string         `json:"cluster"`
	ClusterID string         `json:"clusterId"`
	Bases     int            `json:"bases"`
	Bytes     int64          `json:"bytes"`
	Ranges    []rangeListing `json:"ranges"`
	Gaps      []rangeListing `json:"gaps"`
	Flushes   []flushListing `json:"flushes"`
	// FlushesComplete is false if there may be more flushes.
	FlushesComplete bool             `json:"flushesComplete"`
	Problems        []string         `json:"problems"`
	Verified        *verifiedListing `json:"verified,omitempty"`
}

type rangeListing struct {
	From         time.Time  `json:"from"`
	To           time.Time  `json:"to"`
	FromPosition raft.Stamp `json:"fromPosition,string"`
	ToPosition   raft.Stamp `json:"toPosition,string"`
	Cause        string     `json:"cause,omitempty"`
}

type flushListing struct {
	Time           time.Time  `json:"time"`
	Command        string     `json:"command"`
	Database       *uint8     `json:"database,omitempty"`
	PositionBefore raft.Stamp `json:"positionBefore,string"`
}

type verifiedListing struct {
	Bytes  int64 `json:"bytes"`
	Hashes int   `json:"hashes"`
}

func newRangeListing(from, to raft.Stamp, cause string) rangeListing {
	return rangeListing{archive.TimeOf(from).UTC(), archive.TimeOf(to).UTC(), from, to, cause}
}

func newArchiveListing(a *archive.Archive) *archiveListing {
	ranges, flushes := a.Ranges(), a.Flushes()
	l := &archiveListing{
		Cluster: a.Name, ClusterID: fmt.Sprintf("%016x", a.Cluster), Bases: a.Bases(), Bytes: a.Bytes(), FlushesComplete: flushes.Complete,
		Ranges: []rangeListing{}, Gaps: []rangeListing{}, Flushes: []flushListing{}, Problems: []string{},
	}
	for i, r := range ranges {
		l.Ranges = append(l.Ranges, newRangeListing(r.From, r.To, ""))
		if i+1 < len(ranges) {
			l.Gaps = append(l.Gaps, newRangeListing(r.To, ranges[i+1].From, r.Gap.Error()))
		}
	}
	for _, f := range flushes.List {
		listed := flushListing{Time: archive.TimeOf(raft.Stamp(f.Stamp)).UTC(), Command: "FLUSHALL", PositionBefore: raft.Stamp(f.Stamp - 1)}
		if f.OnlyDB {
			listed.Command, listed.Database = "FLUSHDB", &f.DB
		}
		l.Flushes = append(l.Flushes, listed)
	}
	for _, problem := range a.Problems() {
		l.Problems = append(l.Problems, problem.Error())
	}
	return l
}

func (l *archiveListing) print(out, errs io.Writer, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(out).Encode(l)
	}
	if err := checkLocalZone(); err != nil {
		fmt.Fprintln(errs, "warning: the times are in UTC, because", err)
	}
	name := l.ClusterID
	if l.Cluster != "" {
		name = terminal.Printable(l.Cluster)
	}
	fmt.Fprintf(out, "archive of cluster %s: %s, %s\n\n", name, importer.Count(int64(l.Bases), "base"), fileSize(l.Bytes))
	l.printRanges(out)
	fmt.Fprintln(out)
	l.printFlushes(out)
	if v := l.Verified; v != nil {
		fmt.Fprintf(out, "\nreplayed %s; hashes of replicas that match: %d\n", fileSize(v.Bytes), v.Hashes)
	}
	for _, problem := range l.Problems {
		fmt.Fprintln(errs, "warning:", problem)
	}
	return nil
}

func (l *archiveListing) printRanges(out io.Writer) {
	if len(l.Ranges) == 0 {
		fmt.Fprintln(out, "Nothing can be restored.")
		return
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "FROM\tTO\tSTATE")
	for i, r := range l.Ranges {
		from, to := formatRange(archive.Range{From: r.FromPosition, To: r.ToPosition})
		if i > 0 {
			gap := l.Gaps[i-1]
			fmt.Fprintf(table, "%s\t%s\tgap: %s\n", formatStamp(gap.FromPosition), from, gap.Cause)
		}
		fmt.Fprintf(table, "%s\t%s\trestorable\n", from, to)
	}
	table.Flush()
}

func (l *archiveListing) printFlushes(out io.Writer) {
	if len(l.Flushes) > 0 {
		table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "TIME\tFLUSH\tPOSITION BEFORE IT")
		for _, f := range l.Flushes {
			command := f.Command
			if f.Database != nil {
				command += fmt.Sprintf(" of database %d", *f.Database)
			}
			fmt.Fprintf(table, "%s\t%s\t%d\n", formatStamp(f.PositionBefore+1), command, f.PositionBefore)
		}
		table.Flush()
	}
	switch {
	case !l.FlushesComplete && l.Verified == nil:
		fmt.Fprintln(out, "Some entries came from a node that could not report flushes. 'understudy archive verify' finds them all.")
	case !l.FlushesComplete:
		fmt.Fprintln(out, "There were too many flushes to list them all.")
	case len(l.Flushes) == 0:
		fmt.Fprintln(out, "There was no flush.")
	}
}
