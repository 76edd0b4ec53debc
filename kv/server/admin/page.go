package admin

import (
	"embed"
	"net/http"
	"time"
)

//go:embed page
var pageFiles embed.FS

// pagePolicy lets the page load only its own files, and forbids its script to turn text into markup.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
	"form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

const (
	// A request waits for refreshWait, and then gets the previous observation. If that is no longer recent,
	// because nobody was watching, the request waits for up to firstWait more. The page gives up after five seconds.
	refreshWait = 300 * time.Millisecond
	firstWait   = 4 * time.Second
)

// handlePage adds the status page, its files and its data to mux.
// All open pages share one query of the cluster per second, or fewer in a large cluster. The format of /page.json may change in any
// release, so scripts should use "understudy status --json".
func handlePage(mux *http.ServeMux, m *Monitor) {
	for _, f := range []struct{ path, name, contentType string }{
		{"/{$}", "index.html", "text/html; charset=utf-8"},
		{"/page.css", "page.css", "text/css; charset=utf-8"},
		{"/page.js", "page.js", "text/javascript; charset=utf-8"},
		{"/dom.js", "dom.js", "text/javascript; charset=utf-8"},
		{"/links.js", "links.js", "text/javascript; charset=utf-8"},
		{"/load.js", "load.js", "text/javascript; charset=utf-8"},
		{"/numbers.js", "numbers.js", "text/javascript; charset=utf-8"},
		{"/waits.js", "waits.js", "text/javascript; charset=utf-8"},
		{"/icon.svg", "icon.svg", "image/svg+xml"},
	} {
		content, err := pageFiles.ReadFile("page/" + f.name)
		if err != nil {
			panic(err)
		}
		mux.HandleFunc("GET "+f.path, func(w http.ResponseWriter, _ *http.Request) { writePagePart(w, f.contentType, content) })
	}
	mux.HandleFunc("GET /page.json", func(w http.ResponseWriter, r *http.Request) {
		if o := m.RecentCluster(r.Context(), refreshWait, firstWait); o.isRecent() {
			writePagePart(w, "application/json", o.page())
			return
		}
		http.Error(w, "the node could not collect the state of the cluster in time", http.StatusServiceUnavailable)
	})
}

func writePagePart(w http.ResponseWriter, contentType string, content []byte) {
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Content-Security-Policy", pagePolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	_, _ = w.Write(content) // the client may have left
}
