package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Links lead to files that are there, and to headings in them.
func TestLinksLeadSomewhere(t *testing.T) { checkLinks(t, pages(t)) }

func checkLinks(t *testing.T, pages []string) {
	t.Helper()
	for _, page := range pages {
		for _, link := range links(read(t, page)) {
			file, heading, _ := strings.Cut(link, "#")
			path := page
			if file != "" {
				path = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(path); err != nil {
				t.Errorf("%s links to %s, which is not there", page, link)
			} else if heading != "" && !slices.Contains(headings(read(t, path)), heading) {
				t.Errorf("%s links to %s, and there is no such heading", page, link)
			}
		}
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	listed := links(read(t, "README.md"))
	for _, file := range pages(t) {
		page, inManual := strings.CutPrefix(filepath.ToSlash(file), "../docs/")
		if inManual && page != "README.md" && !slices.Contains(listed, page) {
			t.Errorf("docs/README.md does not link to %s", page)
		}
	}
}

func TestLinksAndHeadingsAreFound(t *testing.T) {
	text := "## One, two: `three-4`\n[a](b.md) [c](d.md#e) [f](https://example.com) [g](#h)\n```\n# i\n[i](j.md)\n```\n![k](l.svg)\n"
	if got, want := links(text), []string{"b.md", "d.md#e", "#h", "l.svg"}; !slices.Equal(got, want) {
		t.Errorf("found %v, want %v", got, want)
	}
	if got, want := headings(text), []string{"one-two-three-4"}; !slices.Equal(got, want) {
		t.Errorf("found %v, want %v", got, want)
	}
}

// Documents name files of the code, from the top of the repository on, that are there.
func TestDocumentsNameFilesThatAreThere(t *testing.T) {
	named := regexp.MustCompile("`([a-z]+/[a-z0-9_/-]+\\.(?:go|yaml))`")
	for _, page := range pages(t) {
		for _, match := range named.FindAllStringSubmatch(read(t, page), -1) {
			if _, err := os.Stat(filepath.Join("..", match[1])); err != nil {
				t.Errorf("%s names %s, which is not there", page, match[1])
			}
		}
	}
}

// Documents name methods of the code, as in `client: Actor.submit`, that are there.
func TestDocumentsNameMethodsThatAreThere(t *testing.T) {
	named := regexp.MustCompile("`([a-z/]+): ([A-Za-z]+)\\.([A-Za-z]+)`")
	found := 0
	for _, page := range pages(t) {
		for _, match := range named.FindAllStringSubmatch(read(t, page), -1) {
			found++
			method := regexp.MustCompile(`(?m)^func \(\w+ \*?` + match[2] + `\) ` + match[3] + `\(`)
			sources, err := filepath.Glob(filepath.Join("..", match[1], "*.go"))
			if err != nil {
				t.Fatal(err)
			}
			if !slices.ContainsFunc(sources, func(file string) bool { return method.MatchString(read(t, file)) }) {
				t.Errorf("%s names %s, which is not there", page, match[0])
			}
		}
	}
	if found == 0 {
		t.Error("none is named")
	}
}

// Help, errors, alerts, deployment files, scripts and comments name pages and headings that are there.
func TestTheCodeNamesDocumentsThatAreThere(t *testing.T) {
	for _, file := range files(t) {
		if filepath.Ext(file) == ".md" || file == filepath.Join("..", "docs", movedList) {
			continue // other tests check them
		}
		text := read(t, file)
		if strings.ContainsRune(text, 0) {
			continue // not a text file
		}
		for _, name := range namedPages(text) {
			page, heading, _ := strings.Cut(name, "#")
			if path, found := findPage(page, filepath.Dir(file)); !found {
				t.Errorf("%s names %s, which is not there", file, name)
			} else if heading != "" && !slices.Contains(headings(read(t, path)), heading) {
				t.Errorf("%s names %s, and there is no such heading", file, name)
			}
		}
	}
}

func TestNamedPagesAreFound(t *testing.T) {
	const page = "operate/install.md"
	for text, want := range map[string][]string{
		"See docs/" + page + ".":                                    {"docs/" + page},
		"(docs/" + page + "#one-node), and " + page:                 {"docs/" + page + "#one-node", page},
		"Documentation=file:/usr/share/doc/understudy/docs/" + page: {"docs/" + page},
		`"../../docs/` + page + `"`:                                 {"docs/" + page},
		"https://example.com/" + page + " and a bare name.md":       nil,
	} {
		if got := namedPages(text); !slices.Equal(got, want) {
			t.Errorf("%s: found %v, want %v", text, got, want)
		}
	}
}

var pagePath = regexp.MustCompile(`(https?://)?[\w./-]*/[\w-]+\.md\b(#[\w-]+)?`)

// namedPages returns the paths of pages in a text, with their headings. A path into the manual is cut to begin with "docs".
func namedPages(text string) (list []string) {
	for line := range strings.Lines(text) {
		if !strings.Contains(line, ".md") {
			continue // much faster than the expression
		}
		for _, name := range pagePath.FindAllString(line, -1) {
			if _, inManual, found := strings.Cut(name, "/docs/"); found {
				list = append(list, "docs/"+inManual)
			} else if !strings.Contains(name, "://") {
				list = append(list, name)
			}
		}
	}
	return list
}

// findPage looks for a page from the top of the repository, from the manual, and from the directory of the file that names it.
func findPage(page, directory string) (path string, found bool) {
	for _, base := range []string{"..", ".", directory} {
		path = filepath.Join(base, page)
		if _, err := os.Stat(path); err == nil {
			return path, true
		}
	}
	return "", false
}

// movedList has the former paths of pages, from which cmd/release/manual.sh writes pointers.
const movedList = "moved.txt"

// movedPages returns the present page for each former path. Both begin at the top of the repository.
func movedPages(t *testing.T) map[string]string {
	t.Helper()
	moved := map[string]string{}
	for line := range strings.Lines(read(t, movedList)) {
		switch row := strings.Fields(line); {
		case len(row) == 0 || strings.HasPrefix(line, "#"):
		case len(row) != 2 || moved[row[0]] != "":
			t.Errorf("%s: want a former path that is not listed yet, and a page, but found %q", movedList, line)
		default:
			moved[row[0]] = row[1]
		}
	}
	return moved
}

func TestFormerPathsLeadToPages(t *testing.T) {
	for old, page := range movedPages(t) {
		if _, err := os.Stat(filepath.Join("..", page)); err != nil {
			t.Errorf("%s: %s has moved to %s, which is not there", movedList, old, page)
		}
	}
}

// pages lists the documents of the repository, relative to docs.
func pages(t *testing.T) []string { return files(t, ".md") }

// files lists the files of the repository, relative to docs: those with the given extensions, or else all.
func files(t *testing.T, extensions ...string) (list []string) {
	t.Helper()
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		hidden := path != ".." && strings.HasPrefix(d.Name(), ".")
		ignored := d.Name() == "node_modules" || d.Name() == "understudy-data" || path == filepath.Join("..", "bin")
		if d.IsDir() && (hidden || ignored) {
			return filepath.SkipDir
		}
		wanted := len(extensions) == 0 || slices.Contains(extensions, filepath.Ext(path))
		if d.Type().IsRegular() && wanted {
			list = append(list, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

var (
	fence   = regexp.MustCompile("(?ms)^```.*?^```")
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	silent  = regexp.MustCompile(`[^a-z0-9 _-]`) // what the name of a heading leaves out
)

// links returns what a page links to in this repository, as written there.
func links(text string) (list []string) {
	for _, match := range link.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
		if !strings.Contains(match[1], ":") {
			list = append(list, match[1])
		}
	}
	return list
}

// headings returns the names by which links lead to the headings of a page.
func headings(text string) (list []string) {
	for _, match := range heading.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
		name := silent.ReplaceAllString(strings.ToLower(match[1]), "")
		list = append(list, strings.ReplaceAll(name, " ", "-"))
	}
	return list
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
