// Package stacktrace shortens the stacks of simulated panics.
package stacktrace

import (
	"path"
	"strings"
)

// Trim shortens the stack of a panic to the frames between the panic and the simulator, one per line. It removes
// the details that differ between runs: addresses and source directories.
func Trim(stack []byte) []byte {
	var frames []string
	lines := strings.Split(string(stack), "\n")
	for i := 1; i+1 < len(lines); i += 2 { // each frame has two lines: the function and its source position
		switch f := functionName(lines[i]); {
		case f == "panic":
			frames = nil // the frames above this one handle the panic
		case strings.HasPrefix(f, "runtime."):
		case f == "sim.(*actor).handle", f == "sim.(*node).runProtected", strings.HasPrefix(f, "iter.Pull"):
			return []byte(strings.Join(frames, "\n"))
		default:
			frames = append(frames, "  in "+f+" "+fileLine(lines[i+1]))
		}
	}
	return []byte(strings.Join(frames, "\n"))
}

// functionName returns the function's name in a line of a stack trace, without its arguments.
func functionName(line string) string {
	if i := strings.LastIndexByte(line, '('); i > 0 {
		line = line[:i]
	}
	return strings.TrimPrefix(line, "github.com/understudy-kv/understudy/")
}

// fileLine returns the file name and line number in a line of a stack trace.
func fileLine(line string) string {
	at, _, _ := strings.Cut(strings.TrimSpace(line), " ")
	return path.Base(at)
}
