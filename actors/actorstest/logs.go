package actorstest

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
)

var logChecks = []Check{
	{"the logs that were opened are listed", openedLogsAreListed},
	{"a removed log is gone, also after a crash", removedLogIsGone},
	{"the name of a removed log can be used again", removedLogNameIsReusable},
	{"to remove a log that does not exist succeeds", removingNothingSucceeds},
	{"a crash during a removal leaves all of a log or nothing", removalIsAtomic},
	{"a damaged log gives what is intact, and says where something is missing", damagedLogGivesTheRest},
	{"a damaged log takes nothing more", damagedLogTakesNothing},
	{"a damaged log can be removed", damagedLogCanBeRemoved},
}

// listLogs returns the names of the logs of node 1.
func listLogs(w World, c *diskClient) ([]string, error) {
	listed, err := one[actors.LogsListed](w, c, func(d actors.Disk) { d.ListLogs() })
	return listed.Logs, errors.Join(err, listed.Err)
}

// wantLogs returns an error unless node 1 lists exactly the given logs.
func wantLogs(w World, c *diskClient, want ...string) error {
	got, err := listLogs(w, c)
	if err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("the logs listed are %q, want %q", got, want)
	}
	return err
}

// openLog opens a log of node 1.
func openLog(w World, c *diskClient, log string) (actors.LogOpened, error) {
	opened, err := one[actors.LogOpened](w, c, func(d actors.Disk) { d.OpenLog(log) })
	if err == nil && opened.Log != log {
		err = fmt.Errorf("the disk answered about log %q, want %q", opened.Log, log)
	}
	return opened, err
}

// fillLog opens a log of node 1, appends the records 1 to n and syncs them.
func fillLog(w World, c *diskClient, log string, n int) error {
	if opened, err := openLog(w, c, log); err != nil || opened.Err != nil {
		return errors.Join(err, opened.Err)
	}
	synced, err := one[actors.LogSynced](w, c, func(d actors.Disk) {
		appendRecords(d, log, 1, n)
		d.SyncLog(log, 1)
	})
	return errors.Join(err, synced.Err)
}

// removeLog removes a log of node 1.
func removeLog(w World, c *diskClient, log string) error {
	removed, err := one[actors.LogRemoved](w, c, func(d actors.Disk) { d.RemoveLog(log) })
	if err == nil && removed.Log != log {
		err = fmt.Errorf("the disk answered about log %q, want %q", removed.Log, log)
	}
	return errors.Join(err, removed.Err)
}

// wantLog returns an error unless a log of node 1 holds exactly the records 1 to n.
func wantLog(w World, c *diskClient, log string, n int) error {
	opened, err := openLog(w, c, log)
	if err = errors.Join(err, opened.Err); err != nil {
		return err
	}
	return holds(opened.Records, n, n)
}

func openedLogsAreListed(w World) error {
	c := newDiskClient(w, 1)
	err := wantLogs(w, c)
	for _, log := range []string{"journal-2", "a", "journal-1"} {
		_, failed := openLog(w, c, log)
		err = errors.Join(err, failed)
	}
	err = errors.Join(err, wantLogs(w, c, "a", "journal-1", "journal-2"))
	return errors.Join(err, wantLogs(w, restartDiskClient(w, 1), "a", "journal-1", "journal-2"))
}

// twoLogs fills two logs of node 1.
func twoLogs(w World) (*diskClient, error) {
	c := newDiskClient(w, 1)
	return c, errors.Join(fillLog(w, c, "journal-1", 9), fillLog(w, c, "journal-2", 5))
}

func removedLogIsGone(w World) error {
	c, err := twoLogs(w)
	err = errors.Join(err, removeLog(w, c, "journal-1"), wantLogs(w, c, "journal-2"))
	if err != nil {
		return err
	}
	c = restartDiskClient(w, 1)
	return errors.Join(wantLogs(w, c, "journal-2"),
		wantLog(w, c, "journal-1", 0), wantLog(w, c, "journal-2", 5))
}

func removedLogNameIsReusable(w World) error {
	c, err := twoLogs(w)
	err = errors.Join(err, removeLog(w, c, "journal-1"), wantLog(w, c, "journal-1", 0))
	if err != nil {
		return err
	}
	synced, err := one[actors.LogSynced](w, c, func(d actors.Disk) {
		appendRecords(d, "journal-1", 1, 3)
		d.SyncLog("journal-1", 2)
	})
	err = errors.Join(err, synced.Err)
	c = restartDiskClient(w, 1)
	return errors.Join(err, wantLogs(w, c, "journal-1", "journal-2"), wantLog(w, c, "journal-1", 3))
}

func removingNothingSucceeds(w World) error {
	c := newDiskClient(w, 1)
	return errors.Join(removeLog(w, c, "journal-1"), wantLogs(w, c), wantLog(w, c, "journal-1", 0))
}

func removalIsAtomic(w World) error {
	c, err := twoLogs(w)
	if err != nil {
		return err
	}
	_, err = one[job](w, c, func(d actors.Disk) { d.RemoveLog("journal-1") })
	c = restartDiskClient(w, 1)
	logs, failed := listLogs(w, c)
	if err = errors.Join(err, failed); err != nil {
		return err
	}
	if slices.Contains(logs, "journal-1") {
		return errors.Join(wantLogs(w, c, "journal-1", "journal-2"), wantLog(w, c, "journal-1", 9))
	}
	return errors.Join(wantLogs(w, c, "journal-2"), wantLog(w, c, "journal-1", 0), wantLog(w, c, "journal-2", 5))
}

// damagedRecords is how many records a log has before it is damaged.
const damagedRecords = 30

// damagedLog fills a log of node 1 and damages the records with the given numbers. It reopens the log once before that,
// because records that OpenLog has returned must be protected like synced records.
func damagedLog(w World, numbers ...int) (*diskClient, error) {
	c := newDiskClient(w, 1)
	err := fillLog(w, c, logName, damagedRecords)
	c = restartDiskClient(w, 1)
	err = errors.Join(err, wantLog(w, c, logName, damagedRecords))
	if err != nil {
		return c, err
	}
	w.Crash(1)
	for _, number := range numbers {
		w.Damage(1, logName, record(number))
	}
	w.Restart(1)
	return newDiskClient(w, 1), nil
}

// wantHoles returns an error unless opened reports corruption, holds all damagedRecords records except the missing
// ones, and has holes in their places. missing must be in ascending order.
func wantHoles(opened actors.LogOpened, missing ...int) error {
	if !errors.Is(opened.Err, actors.ErrCorrupt) {
		return fmt.Errorf("a damaged log opened with %v, want ErrCorrupt", opened.Err)
	}
	var want [][]byte
	var holes []int
	for number := 1; number <= damagedRecords; number++ {
		if !slices.Contains(missing, number) {
			want = append(want, record(number))
		} else if len(holes) == 0 || holes[len(holes)-1] != len(want) {
			holes = append(holes, len(want))
		}
	}
	if !slices.EqualFunc(opened.Records, want, bytes.Equal) {
		return fmt.Errorf("a damaged log gave %d records, want the %d that are intact", len(opened.Records), len(want))
	}
	if !slices.Equal(opened.Holes, holes) {
		return fmt.Errorf("a damaged log has holes at %v, want %v", opened.Holes, holes)
	}
	return nil
}

func damagedLogGivesTheRest(w World) error {
	missing := []int{4, 6, 20, damagedRecords - 1} // none of these is empty, since an empty record has no bit to flip
	c, err := damagedLog(w, missing...)
	if err != nil {
		return err
	}
	for range 2 { // a second OpenLog must return the same result
		opened, failed := openLog(w, c, logName)
		err = errors.Join(err, failed, wantHoles(opened, missing...))
	}
	return errors.Join(err, wantLogs(w, c, logName))
}

func damagedLogTakesNothing(w World) error {
	c, err := damagedLog(w, 6)
	if err != nil {
		return err
	}
	_, err = openLog(w, c, logName)
	synced, failed := one[actors.LogSynced](w, c, func(d actors.Disk) {
		d.AppendLog(logName, record(damagedRecords+1))
		d.SyncLog(logName, 1)
	})
	if !errors.Is(synced.Err, actors.ErrCorrupt) {
		err = errors.Join(err, fmt.Errorf("the sync of a damaged log answered %v, want ErrCorrupt", synced.Err))
	}
	opened, again := openLog(w, restartDiskClient(w, 1), logName)
	return errors.Join(err, failed, again, wantHoles(opened, 6))
}

func damagedLogCanBeRemoved(w World) error {
	c, err := damagedLog(w, 6)
	if err != nil {
		return err
	}
	opened, err := openLog(w, c, logName)
	err = errors.Join(err, wantHoles(opened, 6), removeLog(w, c, logName), wantLogs(w, c))
	return errors.Join(err, wantLog(w, restartDiskClient(w, 1), logName, 0))
}
