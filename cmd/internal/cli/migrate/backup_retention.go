package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/backup"
	"github.com/understudy-kv/understudy/kv/importer"
)

// datedBackup is the layout of the names of backups in a directory. They sort by time.
const datedBackup = "understudy-20060102T150405Z.rdb"

func datedPath(dir string, t time.Time) string {
	return filepath.Join(dir, t.UTC().Format(datedBackup))
}

// awaitNewName waits for the next second if dir has a backup that is named after the current second, so that it is not
// replaced.
func awaitNewName(ctx context.Context, dir string) {
	now := time.Now()
	if _, err := os.Lstat(datedPath(dir, now)); err != nil {
		return
	}
	select {
	case <-time.After(time.Second - time.Duration(now.Nanosecond())):
	case <-ctx.Done():
	}
}

// backupSize is how much a backup holds.
type backupSize struct {
	keys    int64 // zero if unknown
	bytes   int64
	isEmpty bool // it is known to have no keys
}

func (r *backupReport) size() backupSize { return backupSize{r.Keys, r.Bytes, r.Keys == 0} }

// sizeOfBackup returns the size of an earlier backup, or zero if there is none. The number of keys comes from the
// .json file with the given prefix, if that still describes it.
func sizeOfBackup(path, prefix string) backupSize {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return backupSize{}
	}
	size := backupSize{bytes: info.Size()}
	var report backupReport
	text, _ := os.ReadFile(prefix + ".json") // a missing file fails to decode
	if json.Unmarshal(text, &report) == nil && report.Bytes == size.bytes {
		size.keys = report.Keys
	}
	return size
}

// dwarfs reports whether s is more than twice as large as a later backup, which suggests that data was deleted by
// mistake.
func (s backupSize) dwarfs(later backupSize) bool {
	isEmptied := later.isEmpty && s.bytes > later.bytes // s may not know its keys
	return s.keys > 2*later.keys || s.bytes > 2*later.bytes || isEmptied
}

func (s backupSize) String() string {
	if s.keys == 0 {
		return fileSize(s.bytes)
	}
	return importer.Count(s.keys, "key") + " in " + fileSize(s.bytes)
}

// A backup that a much smaller one replaces stays under its name with keptInfix and its time, in the layout keptTime.
const keptInfix, keptTime = ".kept-", "20060102T150405.000Z"

// keepIfLarger gives the backup at a path a second name if it dwarfs the new backup in the report. It copies the users and settings
// that have the given prefix, so that they lie beside that name.
func keepIfLarger(path, prefix string, report *backupReport) error {
	info, err := os.Stat(path)
	if err != nil || !sizeOfBackup(path, prefix).dwarfs(report.size()) {
		return nil
	}
	kept := path + keptInfix + info.ModTime().UTC().Format(keptTime)
	for _, extension := range []string{".acl", ".json"} {
		content, err := os.ReadFile(prefix + extension)
		if err == nil {
			err = replaceFile(kept+extension, content)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	if os.Link(path, kept) == nil {
		return nil
	}
	return os.Rename(path, kept) // some file systems have no links
}

// removeKeptBackups removes what keepIfLarger has kept for a path, once the data has grown back. Until then it warns.
func removeKeptBackups(path string, report *backupReport) error {
	entries, err := os.ReadDir(filepath.Dir(path)) // sorted by name, and so by time
	var kept []string
	for _, e := range slices.Backward(entries) {
		suffix, isKept := strings.CutPrefix(e.Name(), filepath.Base(path)+keptInfix)
		if _, undated := time.Parse(keptTime, suffix); isKept && undated == nil {
			kept = append(kept, filepath.Join(filepath.Dir(path), e.Name()))
		}
	}
	return cmp.Or(err, removeBeyond(kept, 1, true, report))
}

// removeOldBackups applies removeBeyond to the dated backups in a directory.
func removeOldBackups(dir string, keep int, usersKnown bool, report *backupReport) error {
	older, err := listOlderBackups(dir, report.File)
	if err != nil {
		return err
	}
	return removeBeyond(older, keep, usersKnown, report)
}

// removeBeyond removes older backups, which are listed newest first, until keep remain, counting the new backup in the
// report. It never removes a backup that is much larger than all later ones. If the users could not be read this time,
// it also keeps the newest backup that has users. It adds the removed files and any warnings to the report.
func removeBeyond(older []string, keep int, usersKnown bool, report *backupReport) error {
	later := report.size() // the maximum of the later backups
	for i, path := range older {
		size := sizeOfBackup(path, path)
		_, noUsers := os.Stat(path + ".acl")
		lastUsers := !usersKnown && noUsers == nil
		switch {
		case size.dwarfs(later):
			report.warn("this backup has %s in %s, but %s has %s. That backup is kept: restore it if data was "+
				"deleted by mistake, or delete it yourself", importer.Count(report.Keys, "key"), fileSize(report.Bytes), path, size)
		case i < keep-1:
		case lastUsers:
			report.warn("%s is not removed, because no later backup has the users", path)
		default:
			if err := removeBackup(path); err != nil {
				return err
			}
			report.Removed = slices.Insert(report.Removed, 0, path)
		}
		later = backupSize{max(later.keys, size.keys), max(later.bytes, size.bytes), later.isEmpty && size.bytes <= later.bytes}
		usersKnown = usersKnown || lastUsers
	}
	return nil
}

// listOlderBackups returns the paths of the dated backups other than fresh, the newest first.
func listOlderBackups(dir, fresh string) (paths []string, err error) {
	entries, err := os.ReadDir(dir) // sorted by name, and so by time
	for _, e := range slices.Backward(entries) {
		_, undated := time.Parse(datedBackup, e.Name())
		fractional := strings.Count(e.Name(), ".") > 1 // Parse accepts fractions of a second
		if undated == nil && !fractional && e.Type().IsRegular() && e.Name() != filepath.Base(fresh) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

func removeBackup(path string) error {
	if err := backup.Retire(path, func() error { return removeIfPresent(path) }); err != nil {
		return err
	}
	return errors.Join(removeIfPresent(path+".acl"), removeIfPresent(path+".json"))
}
