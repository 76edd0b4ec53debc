package simtest

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/understudy-kv/understudy/sim/internal/plural"
)

// A goroutine is the parsed stack trace of a goroutine.
type goroutine struct {
	number  string
	state   string // such as "running", or what it waits for, such as "sync.Mutex.Lock"
	durable bool   // whether only simulated time and goroutines of its bubble can wake it
	bubble  string // the ID of its bubble, or ""
	frames  []frame
	creator frame // the frame with the go statement that started it
}

// A frame is one call on a stack. A goroutine's frames begin with the innermost.
type frame struct {
	function  string // includes the package path
	arguments string // as the runtime prints them, with pointers in hexadecimal
	file      string
	line      string
}

// goroutines returns a snapshot of all goroutines of the process. The first is the caller.
func goroutines() (list []*goroutine) {
	stacks := make([]byte, 1<<20)
	n := runtime.Stack(stacks, true)
	for n == len(stacks) && n < 1<<26 {
		stacks = make([]byte, 2*n)
		n = runtime.Stack(stacks, true)
	}
	for text := range strings.SplitSeq(string(stacks[:n]), "\n\n") {
		if g := parseGoroutine(text); g != nil {
			list = append(list, g)
		}
	}
	return list
}

// thisBubble returns the ID of the caller's bubble, or "".
func thisBubble() string {
	var stack [1 << 10]byte
	if g := parseGoroutine(string(stack[:runtime.Stack(stack[:], false)])); g != nil {
		return g.bubble
	}
	return "" // a later Go may print stacks differently, which only makes the watchdog's reports less precise
}

// header matches the first line of a stack up to the closing bracket. For example:
//
//	goroutine 7 [select (durable), 2 minutes, synctest bubble 3] {a: b}:
var header = regexp.MustCompile(`^goroutine (\d+) [^\[]*\[([\w.]+(?: [\w.]+)*(?: \((?:nil chan|no cases|idle)\))?)( \(durable\))?[^"]*?(?:, synctest bubble (\d+))?\]`)

// parseGoroutine reads a stack as the runtime prints it.
func parseGoroutine(text string) *goroutine {
	first, rest, _ := strings.Cut(text, "\n")
	found := header.FindStringSubmatch(first)
	if found == nil {
		return nil
	}
	g := &goroutine{number: found[1], state: found[2], durable: found[3] != "", bubble: found[4]}
	lines := strings.Split(rest, "\n")
	for i := 0; i+1 < len(lines); i++ {
		place, ok := strings.CutPrefix(lines[i+1], "\t")
		if !ok {
			continue // the runtime has elided some frames
		}
		place, _, _ = strings.Cut(place, " +0x")
		file, line, _ := strings.CutLast(place, ":")
		f := frame{file: file, line: line}
		if creator, ok := strings.CutPrefix(lines[i], "created by "); ok {
			f.function, _, _ = strings.Cut(creator, " in goroutine ")
			g.creator = f
		} else if end := strings.LastIndex(lines[i], "("); end > 0 {
			f.function, f.arguments = lines[i][:end], lines[i][end:]
			g.frames = append(g.frames, f)
		}
		i++
	}
	return g
}

// module is the import path prefix of Understudy's packages.
var module = strings.TrimSuffix(reflect.TypeFor[Cluster]().PkgPath(), "sim/simtest")

// ours reports whether a frame belongs to Understudy itself, excluding its tests.
func (f frame) ours() bool {
	return strings.HasPrefix(f.function, module) && !strings.HasSuffix(f.file, "_test.go")
}

// goSources returns the directory of the standard library's sources, and the path of the module under test.
var goSources = sync.OnceValues(func() (root, tested string) {
	file, _ := runtime.FuncForPC(reflect.ValueOf(strings.Cut).Pointer()).FileLine(0)
	root = strings.TrimSuffix(file, "strings/strings.go") // empty with -trimpath
	if build, ok := debug.ReadBuildInfo(); ok && build.Main.Path != "" {
		tested = build.Main.Path + "/"
	}
	return root, tested
})

// standard reports whether a frame belongs to the standard library.
func (f frame) standard() bool {
	root, tested := goSources()
	path, ok := strings.CutPrefix(f.file, root)
	first, _, _ := strings.Cut(path, "/")
	return ok && !filepath.IsAbs(path) && !strings.Contains(first, ".") && (root != "" || !strings.HasPrefix(path, tested))
}

// users reports whether a frame belongs to the program under test or to a library that it uses.
func (f frame) users() bool { return f.function != "" && !f.ours() && !f.standard() }

// machinery matches the functions that are of no interest to users.
var machinery = regexp.MustCompile(`^(runtime|testing|sync|time|syscall|internal|panic|reflect)\b`)

// library reports whether a frame belongs to a module that the program depends on.
func (f frame) library() bool { return inLibrary.MatchString(f.file) }

var (
	inLibrary = regexp.MustCompile(`@v\d|/vendor/`)
	// shortName matches a function's name without the directory of its package.
	shortName = regexp.MustCompile(`[^/]+(/v\d+)?\.[^/]*$`)
)

// pack returns the import path of the frame's package.
func (f frame) pack() string {
	slash := strings.LastIndex(f.function, "/") + 1
	name, _, _ := strings.Cut(f.function[slash:], ".")
	return f.function[:slash] + name
}

// String returns the function and its source position, in the shortest form that an editor can open.
func (f frame) String() string {
	root, _ := goSources()
	file := strings.TrimPrefix(f.file, root)
	if _, module, ok := strings.Cut(file, "/pkg/mod/"); ok {
		file = module
	}
	if wd, err := os.Getwd(); err == nil {
		if near, err := filepath.Rel(wd, file); err == nil && !strings.HasPrefix(near, "..") {
			file = near
		}
	}
	return fmt.Sprintf("%s  %s:%s", shortName.FindString(f.function), file, f.line)
}

// telling returns the frames that are useful to users: their own frames, the functions that those call in other
// packages, and the place where a library waits.
func telling(frames []frame) (list []frame) {
	own := func(f frame) bool { return f.users() && !f.library() }
	inner := slices.IndexFunc(frames, frame.users)
	for i, f := range frames {
		called := i+1 == len(frames) || own(frames[i+1])
		if own(f) || i == inner || (called && !f.ours() && !machinery.MatchString(f.function)) {
			list = append(list, f)
		}
	}
	return list
}

// users reports whether a goroutine belongs to the program under test rather than to the cluster.
func (g *goroutine) users() bool {
	return g.creator.users() || g.isCalledByUsers() ||
		(!g.creator.ours() && !slices.ContainsFunc(g.frames, frame.ours) && !g.isMachinery())
}

// isCalledByUsers reports whether the program under test, or a library, is on the stack.
func (g *goroutine) isCalledByUsers() bool { return slices.ContainsFunc(g.frames, frame.users) }

// isMachinery reports whether a goroutine belongs to package testing or the runtime.
func (g *goroutine) isMachinery() bool {
	return !slices.ContainsFunc(append(g.frames, g.creator), func(f frame) bool {
		return f.function != "" && !machinery.MatchString(f.function) && !strings.HasPrefix(f.function, "main.") &&
			!strings.HasPrefix(f.function, "os/signal.")
	})
}

// calls reports whether a function whose name contains the given text is on the stack.
func (g *goroutine) calls(name string) bool {
	return slices.ContainsFunc(g.frames, func(f frame) bool { return strings.Contains(f.function, name) })
}

// A wait classifies what a goroutine is waiting for.
type wait int

const (
	busy    wait = iota // it is running or runnable
	called              // it is in a system call
	locked              // it waits for a mutex
	outside             // it waits for something outside the bubble
	inside              // it waits for simulated time, or for another goroutine of the bubble
)

func (g *goroutine) waits() wait {
	switch g.state {
	case "sync.Mutex.Lock", "sync.RWMutex.Lock", "sync.RWMutex.RLock":
		return locked // even in the strict build, where such a wait is durable
	case "syscall":
		if g.calls("os.(*Process)") {
			return outside
		}
		return called
	}
	if g.durable {
		return inside
	}
	switch g.state {
	case "IO wait", "chan receive", "chan send", "select", "sync.WaitGroup.Wait":
		return outside
	}
	return busy
}

// computes reports whether a goroutine is running, or waits only for a processor or for the garbage collector.
func (g *goroutine) computes() bool {
	switch g.state {
	case "running", "runnable", "preempted", "garbage collection", "wait for GC cycle", "GC assist marking", "GC assist wait":
		return true
	}
	return false
}

// action describes what a goroutine is doing.
func (g *goroutine) action() string {
	what := map[string]string{
		"sync.Mutex.Lock":         "waits for a mutex",
		"sync.RWMutex.Lock":       "waits for a mutex",
		"sync.RWMutex.RLock":      "waits for a mutex",
		"sleep":                   "sleeps",
		"chan receive":            "waits to receive from a channel",
		"chan receive (nil chan)": "is blocked forever receiving from a nil channel",
		"chan send":               "waits to send to a channel",
		"chan send (nil chan)":    "is blocked forever sending to a nil channel",
		"select":                  "waits in a select",
		"select (no cases)":       "is blocked forever in an empty select",
		"sync.WaitGroup.Wait":     "waits for a sync.WaitGroup",
		"sync.Cond.Wait":          "waits for a sync.Cond",
		"synctest.Wait":           "waits in synctest.Wait",
		"IO wait":                 "waits for a real connection or pipe",
		"syscall":                 "is in a system call",
	}[g.state]
	i := slices.IndexFunc(g.frames, func(f frame) bool { return !f.standard() })
	switch {
	case g.waits() == inside && i >= 0 && g.frames[i].ours() && g.state != "sleep":
		return "waits for the cluster"
	case what != "":
		return what
	case g.waits() == busy:
		return "runs"
	}
	return g.state
}

// A description has at most this many frames per stack, and this many goroutines.
const maxFrames, maxDescribed = 12, 8

// describe describes what goroutines are doing and where. Goroutines that do the same thing are described only once.
func describe(list []*goroutine) string {
	var stories []string
	same := map[string][]*goroutine{}
	for _, g := range list {
		story := g.story()
		if same[story] == nil {
			stories = append(stories, story)
		}
		same[story] = append(same[story], g)
	}
	var b strings.Builder
	for _, story := range stories[:min(len(stories), maxDescribed)] {
		fmt.Fprintf(&b, "goroutine %s %s", same[story][0].number, story)
		if more := len(same[story]) - 1; more > 0 {
			fmt.Fprintf(&b, "    (and %d more)\n", more)
		}
	}
	if more := len(stories) - maxDescribed; more > 0 {
		fmt.Fprintf(&b, "and goroutines at %s\n", plural.Count(more, "other place"))
	}
	return b.String()
}

func (g *goroutine) story() string {
	story := g.action() + ":\n" + listFrames(g.frames)
	if g.creator.users() || (!g.isCalledByUsers() && !machinery.MatchString(g.creator.function)) {
		story += fmt.Sprintf("    started by %v\n", g.creator)
	}
	return story
}

func listFrames(frames []frame) string {
	var b strings.Builder
	frames = telling(frames)
	for _, f := range frames[:min(len(frames), maxFrames)] {
		fmt.Fprintf(&b, "    %v\n", f)
	}
	if more := len(frames) - maxFrames; more > 0 {
		fmt.Fprintf(&b, "    and %s\n", plural.Count(more, "more caller"))
	}
	return b.String()
}
