package importer

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Since Redis 7, an append-only file (AOF) is a directory. Its manifest lists a base file, which is usually an RDB file,
// and incremental files with the commands since then. The base alone therefore looks like a complete snapshot.

const (
	manifestSuffix = ".manifest"
	// commandsAfterBase is left out if a base file comes without its manifest.
	commandsAfterBase = "commands that Redis may have logged after the base of an append-only directory"
)

// manifestLine matches "file NAME seq N type T". A name with special characters is quoted.
var manifestLine = regexp.MustCompile(`(?m)^file (".*"|\S+) seq \d+ type (\w)`)

// checkManifest looks for a manifest that lists a file. It returns the manifest's path if the file is a base that no
// commands follow, and an error if the file is only a part of the data.
func checkManifest(path string) (manifest string, err error) {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", nil // the file has no name, or has lost it
	}
	dir, name := filepath.Dir(resolved), filepath.Base(resolved)
	entries, _ := os.ReadDir(dir) // without a manifest, a base file is reported as possibly incomplete
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), manifestSuffix) || !strings.HasPrefix(name, strings.TrimSuffix(e.Name(), manifestSuffix)) {
			continue
		}
		manifest := filepath.Join(dir, e.Name())
		base, increments := readManifest(manifest)
		if base == "" && len(increments) == 0 {
			continue
		}
		if strings.TrimSuffix(name, ".gz") != base {
			return "", fmt.Errorf("%s is a part of an append-only directory (AOF), but not its current base; %s", path, adviceForManifest(manifest))
		}
		for _, increment := range increments {
			info, err := os.Stat(filepath.Join(dir, increment))
			if err != nil {
				return "", fmt.Errorf("%s is the base of an append-only directory (AOF) that lacks its later writes: %w", path, err)
			}
			if info.Size() > 0 {
				return "", fmt.Errorf("%s is only the base of an append-only directory (AOF), and lacks the %s of later writes in %s; %s",
					path, Count(info.Size(), "byte"), increment, adviceForManifest(manifest))
			}
		}
		return manifest, nil
	}
	return "", nil
}

// readManifest returns the names of the files that Redis would load. It returns none for an unreadable manifest.
func readManifest(path string) (base string, increments []string) {
	const maxManifestBytes = 1 << 20
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxManifestBytes {
		return "", nil
	}
	text, _ := os.ReadFile(path)
	for _, line := range manifestLine.FindAllStringSubmatch(string(text), -1) {
		name := line[1]
		if unquoted, err := strconv.Unquote(name); err == nil {
			name = unquoted
		}
		switch line[2] {
		case "b":
			base = name
		case "i":
			increments = append(increments, name)
		}
	}
	return base, increments
}

// newerAOF returns the path of a part of an AOF that lies beside an RDB file and has later writes, if any. The snapshot in that file
// began at ctime, in Unix seconds, unless that is empty. A copy has a later modification time, and so has a long BGSAVE.
func newerAOF(path, ctime string) string {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil || path == "" {
		return ""
	}
	snapshot, err := os.Stat(resolved)
	if err != nil {
		return ""
	}
	savedAt := snapshot.ModTime()
	if seconds, err := strconv.ParseInt(ctime, 10, 64); err == nil && seconds < savedAt.Unix() {
		savedAt = time.Unix(seconds+1, 0)
	}
	for _, part := range aofPartsIn(filepath.Dir(resolved)) {
		info, err := os.Stat(part)
		if err == nil && info.Size() > 0 && info.ModTime().After(savedAt) && !os.SameFile(info, snapshot) {
			return part
		}
	}
	return ""
}

// aofPartsIn lists the files that a Redis with this working directory may load instead of its RDB file.
func aofPartsIn(dir string) (paths []string) {
	files := os.DirFS(dir)
	single, _ := fs.Glob(files, "*.aof") // the patterns are valid
	manifests, _ := fs.Glob(files, "*/*"+manifestSuffix)
	for _, name := range single {
		paths = append(paths, filepath.Join(dir, name))
	}
	for _, manifest := range manifests {
		base, names := readManifest(filepath.Join(dir, manifest))
		if base != "" {
			names = append(names, base)
		}
		for _, name := range names {
			paths = append(paths, filepath.Join(dir, filepath.Dir(manifest), name))
		}
	}
	return paths
}

const aofAdvice = "only RDB data can be imported. If the Redis that wrote it is running, import from that. Otherwise run " +
	"'redis-server --appendonly yes %s', and import from redis://127.0.0.1"

// adviceForAOF says how to import a single append-only file. The path may be empty.
func adviceForAOF(path string) string {
	path = cmp.Or(path, filepath.Join("DIRECTORY", "UNCOMPRESSED-FILE"))
	return fmt.Sprintf(aofAdvice, "--dir "+shellWord(filepath.Dir(path))+" --appendfilename "+shellWord(filepath.Base(path)))
}

// adviceForManifest says how to import an append-only directory. The path may be empty.
func adviceForManifest(path string) string {
	if path == "" {
		path = filepath.Join("PARENT", "DIRECTORY", "appendonly.aof")
	} else if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	dir, name := filepath.Dir(path), strings.TrimSuffix(filepath.Base(path), manifestSuffix)
	return fmt.Sprintf(aofAdvice, "--dir "+shellWord(filepath.Dir(dir))+" --appenddirname "+shellWord(filepath.Base(dir))+
		" --appendfilename "+shellWord(name))
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

// shellWord quotes a path for a command that is itself shown in single quotes.
func shellWord(path string) string {
	if plainWord.MatchString(path) {
		return path
	}
	return `"` + strings.NewReplacer(`"`, `\"`, `\`, `\\`, `$`, `\$`, "`", "\\`").Replace(path) + `"`
}
