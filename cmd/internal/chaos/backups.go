package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends/listappend"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/backups"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/backups/rdbfile"
	"github.com/understudy-kv/understudy/kv/backup"
)

const (
	backupFile    = "backup.rdb" // in [Config.Dir]
	backupsPerRun = 8            // at most, during the faults
	// backupLimit is how long a healed cluster may take to deliver a backup. The command has a low priority, so it is
	// slow on a busy machine.
	backupLimit = 3 * time.Minute
	// shortStall is the --stall-timeout of every other backup, so that faults make some backups fail halfway.
	shortStall = 500 * time.Millisecond
)

// takeBackups takes one backup after another until the cluster is healed and the last backup has succeeded.
func (w *goWorkload) takeBackups(ctx context.Context) {
	runtime.LockOSThread() // a backup's process ends with this thread, so no other goroutine may end the thread
	defer runtime.UnlockOSThread()
	failure := errors.New("none was started")
	for i := 0; ctx.Err() == nil; i++ {
		sleep(w.faults, max(w.Plan.Duration/backupsPerRun, time.Second))
		healed, stall := w.faults.Err() != nil, backup.DefaultStallTimeout
		if healed && failure == nil {
			return
		}
		if !healed && i%2 == 1 {
			stall = shortStall
		}
		failure = w.takeBackup(ctx, stall)
		sleep(ctx, observeEvery)
	}
	if failure != nil {
		w.violate(backups.BackupsSucceed, "no backup has succeeded after %v without faults: %v", backupLimit, failure)
	}
}

// takeBackup runs 'understudy backup' and checks the files that it writes. It returns the command's error.
func (w *goWorkload) takeBackup(ctx context.Context, stall time.Duration) error {
	path := filepath.Join(w.Dir, backupFile)
	earlier, _ := os.ReadFile(path) // the first backup has none
	cmd := exec.CommandContext(ctx, w.Program, "backup", path, "--addr", strings.Join(w.addresses, ","), "--stall-timeout", stall.String())
	isolateCommand(cmd)
	var acknowledged map[string]int
	w.update(func(h *goHistory) { acknowledged = h.acknowledgedLengths() })

	began := w.now()
	output, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(output))
	}
	file, _ := os.ReadFile(path) // a missing file fails the checks below
	partial, _ := fs.Glob(os.DirFS(w.Dir), ".understudy-backup-*")
	switch {
	case err != nil && ctx.Err() != nil:
	case len(partial) > 0:
		w.violate(backups.BackupsSucceed, "understudy backup has left the temporary file %q", partial[0])
	case err == nil:
		w.addBackup(file, began, acknowledged)
	case cmd.ProcessState.ExitCode() != exitFailure || !isDocumentedFailure(string(output)):
		w.violate(backups.BackupsSucceed, "understudy backup failed for a reason that faults do not explain: %v", err)
	case !bytes.Equal(file, earlier):
		w.violate(backups.BackupsSucceed, "understudy backup failed, but changed the earlier file: %v", err)
	}
	summary, _, _ := strings.Cut(string(output), "\n")
	w.logf("the backup that began at %.3fs has ended (%v): %s", began.Seconds(), cmd.ProcessState, summary)
	return err
}

// isDocumentedFailure reports whether a backup could not connect, stalled, or fell behind the clients. See "Resources and
// failures" in docs/operate/backup.md.
func isDocumentedFailure(output string) bool {
	reasons := []string{"client: no node", backup.ErrStalled.Error(), backup.ErrOutrun.Error()}
	return slices.ContainsFunc(reasons, func(reason string) bool { return strings.Contains(output, reason) })
}

// addBackup adds a file to the history, as a read of all lists.
func (w *goWorkload) addBackup(file []byte, began time.Duration, acknowledged map[string]int) {
	keys, err := rdbfile.Decode(file)
	if err != nil {
		w.violate(backups.BackupsAreCuts, "understudy backup wrote a file that is not valid: %v", err)
		return
	}
	t := listappend.Transaction{Name: "understudy backup", Began: began, Ended: w.now()}
	w.update(func(h *goHistory) {
		for _, read := range h.readsOfAll() {
			read.Read = elementsOf(keys[rdbfile.Key{Name: read.Key}].Words)
			t.Ops = append(t.Ops, read)
		}
		h.backups = append(h.backups, t)
	})
	if problem := findMissing(t, acknowledged); problem != "" {
		w.violate(backups.BackupsAreCuts, "the file of understudy backup %s before the command began\n  %v", problem, t)
	}
}
