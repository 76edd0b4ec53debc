package terminal

import (
	"bytes"
	"io"
	"strings"
)

// Fold returns a writer that breaks long lines at spaces, so that they fit into width. It indents the continuations. Lines
// that contain the text keep stay whole, so that commands can be pasted. With a width of zero, Fold returns w.
func Fold(w io.Writer, width int, keep string) io.Writer {
	if width == 0 {
		return w
	}
	return &folder{out: w, width: width, keep: keep}
}

type folder struct {
	out     io.Writer
	width   int
	keep    string
	partial []byte // the start of a line whose end has not been written yet
}

func (f *folder) Write(b []byte) (int, error) {
	f.partial = append(f.partial, b...)
	for {
		line, rest, isWhole := bytes.Cut(f.partial, []byte("\n"))
		if !isWhole {
			return len(b), nil
		}
		f.partial = rest
		if _, err := io.WriteString(f.out, f.fold(string(line))+"\n"); err != nil {
			return 0, err
		}
	}
}

func (f *folder) fold(line string) string {
	if len([]rune(line)) <= f.width || strings.Contains(line, f.keep) {
		return line
	}
	indent := line[:len(line)-len(strings.TrimLeft(line, " "))]
	const hanging = "    "
	return strings.Replace(Wrap(indent+hanging, line, f.width), hanging, "", 1)
}
