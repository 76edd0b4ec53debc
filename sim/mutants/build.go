package mutants

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// A target is a kind of program that hunts mutants.
type target struct {
	command string // the go command that builds it, with its flags
	linker  string // further flags for the linker
	folder  string // its package, relative to the root of the source tree
}

var (
	simulator = target{command: "build", folder: "cmd/understudy"}
	frontEnd  = target{command: "test -c -vet=off -tags simtest_strict", linker: "-checklinkname=0", folder: "cmd/internal/blackbox/frontend"}
)

func testsOf(folder string) target { return target{command: "test -c -vet=off", folder: folder} }

// build builds the target in dir, and returns the program's path. The given sources replace files of the tree at root.
func (t target) build(ctx context.Context, root string, sources map[string]string, dir string) (path string, err error) {
	overlay, err := writeOverlay(root, sources, dir)
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, "understudy")
	flags := []string{"-ldflags=-s -w " + t.linker, "-overlay", overlay, "-o", path, "./" + t.folder}
	cmd := exec.CommandContext(ctx, "go", slices.Concat(strings.Fields(t.command), flags)...)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building %s: %w\n%s", t.folder, err, out)
	}
	return path, nil
}

// writeOverlay writes the sources into dir, and an overlay that makes the go command use them instead of the originals.
// It returns the path of the overlay.
func writeOverlay(root string, sources map[string]string, dir string) (overlay string, err error) {
	replace := map[string]string{}
	for path, text := range sources { // any order: the files are independent
		file := filepath.Join(dir, strings.ReplaceAll(path, "/", "_"))
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return "", err
		}
		replace[filepath.Join(root, path)] = file
	}
	text, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	overlay = filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o644)
}

// A program is a binary that runs one mutant.
type program struct {
	path   string
	mutant string // the mutant's ID
}

func (p program) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.path, args...)
	cmd.Env = append(os.Environ(), selector+"="+p.mutant)
	return cmd
}

// A builder builds the programs of one hunt. The members of its combination share one build of each target. It is safe
// for concurrent use.
type builder struct {
	combination
	dir string // holds the shared builds

	mu     sync.Mutex
	shared map[target]func() (path string, err error)
}

func newBuilder(all []Mutant, dir string) (*builder, error) {
	combined, err := combine(all)
	if err != nil {
		return nil, err
	}
	return &builder{combination: combined, dir: dir, shared: map[target]func() (string, error){}}, nil
}

// program returns a program of the target that runs the mutant. If the mutant needs its own build, that goes into dir.
func (b *builder) program(ctx context.Context, m Mutant, t target, dir string) (p program, err error) {
	p.mutant = m.ID
	if b.members[m.ID] {
		p.path, err = b.sharedBuild(ctx, m.root, t)()
		return p, err
	}
	sources, err := m.Sources()
	if err != nil {
		return p, err
	}
	if p.path, err = t.build(ctx, m.root, sources, dir); err != nil {
		return p, fmt.Errorf("mutant %s: %w", m.ID, err)
	}
	return p, nil
}

// sharedBuild returns a function that builds the target with the combination when it is first called.
func (b *builder) sharedBuild(ctx context.Context, root string, t target) func() (path string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.shared[t] == nil {
		b.shared[t] = sync.OnceValues(func() (string, error) {
			dir, err := os.MkdirTemp(b.dir, "shared-")
			if err != nil {
				return "", err
			}
			return t.build(ctx, root, b.sources, dir)
		})
	}
	return b.shared[t]
}
