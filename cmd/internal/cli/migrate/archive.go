package migrate

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/archive"
	"github.com/understudy-kv/understudy/raft"
)

func newArchive() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "archive",
		Short: "Keep every write, and restore the data of any moment",
		Long: `An archive is a directory with the cluster's recent history. 'archive follow' writes it while
the cluster runs. After a mistake, 'archive list' helps to find the moment before it, and
'archive restore' writes a backup of that moment. These two need no cluster.`,
		Example: `  understudy archive follow /var/backups/archive --keep 7d
  understudy archive list /var/backups/archive
  understudy archive restore /var/backups/archive before.rdb --at '10m ago'
  understudy import before.rdb --keep-existing`,
	}, newArchiveFollow(), newArchiveList(), newArchiveRestore(), newArchiveVerify(), newArchiveForget())
}

// openArchive reads the table of contents of a directory that must hold an archive.
func openArchive(dir string) (*archive.Archive, error) {
	a, err := archive.Open(archive.Directory(dir))
	if pathErr, is := errors.AsType[*fs.PathError](err); is {
		return nil, cli.Usage(fmt.Errorf("cannot read the archive %s: %w", dir, pathErr.Err))
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("cannot read the archive %s: %w", dir, err)
	case a.Bytes() > 0 || len(a.Problems()) > 0:
		return a, nil
	case a.HasLeftovers():
		return nil, fmt.Errorf("the first base in %s is not complete yet, so nothing can be restored", dir)
	}
	return nil, cli.Usage(fmt.Errorf("%s holds no archive; 'understudy archive follow' creates one", dir))
}

// withRanges adds to an error what an archive can still restore.
func withRanges(err error, a *archive.Archive) error {
	const shown = 10
	ranges := a.Ranges()
	if len(ranges) == 0 {
		return fmt.Errorf("%w\nNothing can be restored from this archive", err)
	}
	var text strings.Builder
	if earlier := len(ranges) - shown; earlier > 0 {
		fmt.Fprintf(&text, "\n  %d earlier ranges, which 'understudy archive list' shows", earlier)
		ranges = ranges[earlier:]
	}
	for _, r := range ranges {
		from, to := formatRange(r)
		fmt.Fprintf(&text, "\n  %s to %s", from, to)
	}
	return fmt.Errorf("%w\nThe archive can restore:%s", err, text.String())
}

// formatRange rounds inward, so that both times can be given to --at.
func formatRange(r archive.Range) (from, to string) {
	return formatStamp(min(r.From+raft.Stamp(time.Millisecond-1), r.To)), formatStamp(r.To)
}

func formatStamp(s raft.Stamp) string { return archive.TimeOf(s).Format(momentLayout) }

const momentLayout = "2006-01-02 15:04:05.000 MST"
