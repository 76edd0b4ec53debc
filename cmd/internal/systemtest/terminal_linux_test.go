package systemtest

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/root"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
)

// onTerminal returns what a function writes to a pseudo-terminal.
func onTerminal(t *testing.T, write func(*os.File)) string {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Skip("this system has no pseudo-terminals:", err)
	}
	defer master.Close()
	n, _ := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	_ = unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0) // if either ioctl has failed, so does the open below
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer terminal.Close()
		write(terminal)
	}()
	shown, _ := io.ReadAll(master) // ends with EIO
	return strings.ReplaceAll(string(shown), "\r\n", "\n")
}

func TestTerminalOutputIsEscaped(t *testing.T) {
	t.Parallel()
	const value, escaped = "é😀\t\x1b]0;title\a\r\u009b\u202e\x7f\xff\n\xe2\x82", `é😀	\x1b]0;title\x07\x0d\u009b\u202e\u007f\xff` + "\n" + `\xe2\x82` + "\n"
	m := newMachine(t).createCluster()
	m.ask("", "put", "k", value)
	m.ask(value+"\n", "get", "k") // not a terminal
	for want, args := range map[string][]string{
		escaped:        {"get", "k", "--addr", m.address, "--timeout", "30s"},
		`no/\x1b[2J: `: {"put", "k", "--file", "no/\x1b[2J", "--addr", m.address},
	} {
		if got := onTerminal(t, func(f *os.File) { cli.Run(t.Context(), root.New(), args, f, f) }); !strings.Contains(got, want) {
			t.Errorf("%q shows %q, want %q", args, got, want)
		}
	}
	bytewise := onTerminal(t, func(f *os.File) {
		w := terminal.Escape(f)
		for _, b := range []byte(value + "\n") {
			w.Write([]byte{b})
		}
	})
	if bytewise != escaped {
		t.Errorf("written byte by byte: %q", bytewise)
	}
	progress := onTerminal(t, func(f *os.File) {
		cli.NewStatusLine(terminal.Escape(f)).Show("", func(int) string { return "\x1bc" })
	})
	if progress != "\r\x1b[K\ufffdc" {
		t.Errorf("a progress line: %q", progress)
	}
}

func TestHelpFitsNarrowTerminal(t *testing.T) {
	const columns = 80
	args := []string{"recover", "plan", "--help"}
	narrow := onTerminal(t, func(f *os.File) {
		if err := unix.IoctlSetWinsize(int(f.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: columns, Row: 24}); err != nil {
			t.Error(err)
		}
		cli.Run(t.Context(), root.New(), args, f, f)
	})
	for line := range strings.SplitSeq(narrow, "\n") {
		if len(line) > columns {
			t.Errorf("a line has %d columns: %s", len(line), line)
		}
	}
	_, wide, _ := understudy(t, args...)
	if !slices.Equal(strings.Fields(narrow), strings.Fields(wide)) || !strings.Contains(narrow, "\n  may-lose   The") {
		t.Errorf("the words or the list changed:\n%s", narrow)
	}
}
