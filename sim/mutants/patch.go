package mutants

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// A hunk replaces some lines of a package with other lines. Each line includes its newline.
type hunk struct {
	folder   string // the package's folder, relative to the root of the source tree
	line     int    // the hunk's line in the patch, for errors
	old, new []string
}

// parse reads a unified diff, as git diff prints it. Only the folder of each file name matters, and line numbers are
// ignored; see [apply].
func parse(text string) (hunks []hunk, err error) {
	folder := ""
	for i, line := range strings.SplitAfter(text, "\n") {
		name, isName := strings.CutPrefix(line, "+++ b/")
		switch {
		case isName:
			folder, _, _ = strings.Cut(strings.TrimSpace(name), "\t")
			if strings.HasSuffix(folder, ".go") {
				folder = path.Dir(folder)
			}
			if !filepath.IsLocal(folder) {
				return nil, fmt.Errorf("line %d: %q is not a path inside the source tree", i+1, folder)
			}
		case line == "" || strings.HasPrefix(line, "--- a/") || strings.HasPrefix(line, "diff ") || strings.HasPrefix(line, "index "):
		case folder == "":
			return nil, fmt.Errorf("line %d is before the first +++ b/FOLDER", i+1)
		case strings.HasPrefix(line, "@@"):
			hunks = append(hunks, hunk{folder: folder, line: i + 1})
		case len(hunks) == 0 || !strings.Contains(" -+", line[:1]):
			return nil, fmt.Errorf("line %d is outside a hunk, or does not begin with ' ', '-' or '+'", i+1)
		default:
			h := &hunks[len(hunks)-1]
			if line[0] != '+' {
				h.old = append(h.old, line[1:])
			}
			if line[0] != '-' {
				h.new = append(h.new, line[1:])
			}
		}
	}
	if len(hunks) == 0 {
		return nil, fmt.Errorf("the patch changes nothing")
	}
	return hunks, nil
}

// apply applies the hunk to one of a package's files, and returns that file's name. The argument files maps names to
// lines. The hunk is located by the lines that it replaces, which must occur exactly once in the package. Changes
// elsewhere, and moves to another file, therefore do not break a patch.
func (h hunk) apply(files map[string][]string) (changed string, err error) {
	found, at := 0, 0
	for name, lines := range files { // any order: there must be exactly one match
		for i := range len(lines) - len(h.old) + 1 {
			if slices.Equal(lines[i:i+len(h.old)], h.old) {
				found, changed, at = found+1, name, i
			}
		}
	}
	if found != 1 {
		return "", fmt.Errorf("the text that line %d replaces occurs in %s %d times, but must occur exactly once", h.line+1, h.folder, found)
	}
	files[changed] = slices.Replace(slices.Clone(files[changed]), at, at+len(h.old), h.new...)
	return changed, nil
}

// Sources returns the text of every file that the mutant changes, by its path below the root
// of the source tree. Nothing is written.
func (m Mutant) Sources() (map[string]string, error) {
	name := Folder + "/" + m.ID + ".patch"
	text, err := os.ReadFile(filepath.Join(m.root, name))
	if err != nil {
		return nil, err
	}
	hunks, err := parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	packages, changed := map[string]map[string][]string{}, map[string]string{}
	for _, h := range hunks {
		if packages[h.folder] == nil {
			if packages[h.folder], err = m.read(h.folder); err != nil {
				return nil, err
			}
		}
		file, err := h.apply(packages[h.folder])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		changed[file] = strings.Join(packages[h.folder][file], "")
	}
	return changed, nil
}

// read returns the lines of the files of a package, without its tests.
func (m Mutant) read(folder string) (map[string][]string, error) {
	names, err := filepath.Glob(filepath.Join(m.root, folder, "*.go"))
	if err != nil {
		return nil, err
	}
	files := map[string][]string{}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		files[folder+"/"+filepath.Base(name)] = strings.SplitAfter(string(text), "\n")
	}
	return files, nil
}
