package systemtest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A browser drives one tab of a headless Chromium through the DevTools protocol. Unlike --dump-dom, that lets a test
// watch a page while the cluster changes.
type browser struct {
	t       *testing.T
	in, out *os.File
	replies *bufio.Reader
	session string
	lastID  int
}

func startBrowser(t *testing.T) *browser {
	t.Helper()
	program := installedProgram(t, "chromium", "chromium-browser", "google-chrome", "google-chrome-stable", "chrome")
	args := []string{"--headless", "--disable-gpu", "--remote-debugging-pipe", "--user-data-dir=" + t.TempDir(),
		"--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // Chromium refuses to run as root otherwise
	}
	commands, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer commands.Close()
	out, replies, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer replies.Close()
	cmd := exec.Command(program, append(args, "about:blank")...)
	cmd.ExtraFiles, cmd.SysProcAttr = []*os.File{commands, replies}, &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // with its children, which write to the profile
		_ = cmd.Wait()
		in.Close()
		out.Close()
	})
	replies.Close() // so that reading fails at once if the browser exits
	b := &browser{t: t, in: in, out: out, replies: bufio.NewReader(out)}
	var tab struct{ TargetID, SessionID string }
	b.call("Target.createTarget", map[string]any{"url": "about:blank"}, &tab)
	b.call("Target.attachToTarget", map[string]any{"targetId": tab.TargetID, "flatten": true}, &tab)
	b.session = tab.SessionID
	b.call("Runtime.enable", nil, nil)
	b.call("Log.enable", nil, nil)
	return b
}

// call sends a command and decodes its result. An exception or a violation of the security policy fails the test.
func (b *browser) call(method string, params map[string]any, result any) {
	b.t.Helper()
	b.lastID++
	command, err := json.Marshal(struct {
		ID      int            `json:"id"`
		Session string         `json:"sessionId,omitempty"`
		Method  string         `json:"method"`
		Params  map[string]any `json:"params,omitempty"`
	}{b.lastID, b.session, method, params})
	if err == nil {
		_, err = b.in.Write(append(command, 0))
	}
	_ = b.out.SetReadDeadline(time.Now().Add(2 * time.Minute)) // after an error, the test's own timeout still applies
	for err == nil {
		var text []byte
		var message struct {
			ID            int
			Method        string
			Params        struct{ Entry struct{ Source string } }
			Result, Error json.RawMessage
		}
		if text, err = b.replies.ReadBytes(0); err == nil {
			err = json.Unmarshal(text[:len(text)-1], &message)
		}
		switch {
		case message.Method == "Runtime.exceptionThrown", message.Params.Entry.Source == "security":
			b.t.Errorf("the browser reports %s", text)
		case message.Error != nil:
			err = fmt.Errorf("%s", message.Error)
		case message.ID == b.lastID && result == nil:
			return
		case message.ID == b.lastID:
			if err = json.Unmarshal(message.Result, result); err == nil {
				return
			}
		}
	}
	if b.lastID == 1 {
		b.t.Skipf("the browser does not run here: %v", err)
	}
	b.t.Fatalf("%s: %v", method, err)
}

func (b *browser) resize(width int) {
	b.t.Helper()
	b.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false}, nil)
}

func (b *browser) open(address string, width int, scheme string) {
	b.t.Helper()
	b.resize(width)
	b.call("Emulation.setEmulatedMedia", map[string]any{"features": []any{map[string]any{"name": "prefers-color-scheme", "value": scheme}}}, nil)
	b.call("Page.navigate", map[string]any{"url": "http://" + address}, nil)
}

// eval returns the value of a JavaScript expression as text. In it, all(selector) returns the matching elements, and
// text(selector) returns their lines of text.
func (b *browser) eval(expression string) string {
	b.t.Helper()
	var answer struct {
		Result struct{ Value, Description string }
	}
	b.call("Runtime.evaluate", map[string]any{"expression": `{
		const all = (s) => [...document.querySelectorAll(s)], text = (s) => all(s).map((e) => e.textContent).join('\n')
		String(` + expression + `) }`}, &answer)
	return answer.Result.Value + answer.Result.Description // an exception has only a description
}

// sees waits until an expression has a value.
func (b *browser) sees(expression string, want any) {
	b.t.Helper()
	eventuallyNil(b.t, func() error {
		if got := b.eval(expression); got != fmt.Sprint(want) {
			return fmt.Errorf("%s is %q, want %q; the page says\n%s", expression, got, fmt.Sprint(want), strings.TrimSpace(b.eval("document.body.innerText")))
		}
		return nil
	})
}
