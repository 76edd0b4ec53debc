package report_test

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/raft"
	"github.com/understudy-kv/understudy/sim"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/cluster"
	"github.com/understudy-kv/understudy/sim/library"
	"github.com/understudy-kv/understudy/sim/report"
)

//go:embed testdata/visit.js
var visit string

// complaints is a script that collects the errors logged to the console. It runs before all other scripts.
const complaints = `<script>
window.complaints = []
window.addEventListener('error', (e) => window.complaints.push('error: ' + e.message))
window.addEventListener('unhandledrejection', (e) => window.complaints.push('rejected: ' + e.reason))
console.error = (...what) => window.complaints.push('console: ' + what.join(' '))
</script>`

// browsers lists the names under which Chromium may be installed.
var browsers = []string{"chromium", "chromium-browser", "google-chrome", "google-chrome-stable", "chrome"}

func findBrowser(t *testing.T) string {
	t.Helper()
	for _, name := range browsers {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skipf("no browser: none of %v is on the path", browsers)
	return ""
}

func TestPageInBrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a browser")
	}
	browser := findBrowser(t)
	var vote sim.Event // the last vote that was granted
	text, _ := page(t, "leader-crash", 3, 6*time.Second, func(r *cluster.Report) {
		one := check.Violation{Check: check.OneVote, At: vote.At, Event: vote.Seq, Text: "partition 0: a vote too many\nand a word that is longer than any line: " + strings.Repeat("x", 300)}
		r.Violations = append(r.Violations, one, one)
		noOrder(r)
	}, func(e *sim.Event) {
		if m, is := e.Message.(raft.Message); is && e.Kind == sim.Sent && m.Kind == raft.GrantVote {
			vote = *e
		}
	})
	visitPage(t, browser, text, "1500,900")
}

func TestStaleReadInBrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a browser")
	}
	browser := findBrowser(t)
	p, _, err := library.Load("../../docs/examples/stale-read.yaml", 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	recorder := report.NewRecorder()
	var page bytes.Buffer
	if err := report.Write(&page, recorder, cluster.Run(p, recorder.Observe), ""); err != nil {
		t.Fatal(err)
	}
	for _, size := range []string{"1500,900", "600,700"} {
		visitPage(t, browser, page.Bytes(), size)
	}
}

// visitPage runs the test script on a page, in a window of the given size.
func visitPage(t *testing.T, browser string, page []byte, size string) {
	t.Helper()
	page = bytes.Replace(page, []byte("<head>"), []byte("<head>"+complaints), 1)
	page = append(page, "<script>(() => {"+visit+"})()</script>"...)
	for _, w := range outcome(t, open(t, browser, page, size)) {
		t.Errorf("window of %s: %s", size, w)
	}
}

// open loads a page in a browser until its time budget is used up, and returns the resulting DOM.
func open(t *testing.T, browser string, page []byte, size string) string {
	t.Helper()
	dir := t.TempDir()
	path := filepath.Join(dir, "page.html")
	if err := os.WriteFile(path, page, 0o644); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	args := []string{"--headless", "--disable-gpu", "--dump-dom", "--user-data-dir=" + filepath.Join(dir, "profile"),
		"--window-size=" + size, "--virtual-time-budget=20000",
		"--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--host-resolver-rules=MAP * ~NOTFOUND"} // the page needs no network
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // Chromium refuses to run as root without this flag
	}
	cmd := exec.CommandContext(ctx, browser, append(args, "file://"+path)...)
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		t.Skipf("the browser does not run here: %v\n%s", err, said.String())
	}
	return string(out)
}

var outcomes = regexp.MustCompile(`(?s)<pre id="outcome">(.*?)</pre>`)

// outcome returns the problems that the test script wrote at the end of the page.
func outcome(t *testing.T, dom string) (wrong []string) {
	t.Helper()
	m := outcomes.FindStringSubmatch(dom)
	if m == nil {
		_, status, _ := strings.Cut(dom, `id="status">`)
		t.Fatalf("the visit did not come to its end; the page says %.200q", status)
	}
	if err := json.Unmarshal([]byte(html.UnescapeString(m[1])), &wrong); err != nil {
		t.Fatal(err)
	}
	return wrong
}
