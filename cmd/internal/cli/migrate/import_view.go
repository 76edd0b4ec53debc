package migrate

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
	"github.com/understudy-kv/understudy/kv/eviction"
	"github.com/understudy-kv/understudy/kv/importer"
)

// An importResult is what an import prints at its end.
type importResult struct {
	importer.Report
	Check   bool    `json:"check"`
	Users   int     `json:"users"`
	Seconds float64 `json:"seconds"`
	// Settings is true if the cluster has received the settings of --settings.
	Settings bool `json:"settings,omitempty"`
	// Evicted counts the keys that the cluster has evicted meanwhile, if imported keys may be among them.
	Evicted int64 `json:"evicted,omitempty"`
	// Complete is true if nothing has failed, and nothing is missing, left out or evicted.
	Complete bool   `json:"complete"`
	Error    string `json:"error,omitempty"`
	// Advice says what to do about keys that are too large for --keep-existing.
	Advice string `json:"advice,omitempty"`

	usersOnly, selective bool
}

// shownNames is how many omitted items of each kind the text output names.
const shownNames = 10

func (r importResult) print(out io.Writer) error {
	var b strings.Builder
	r.printKeys(&b)
	if r.NotSelected > 0 {
		fmt.Fprintf(&b, "Not selected: %s.\n", importer.Count(r.NotSelected, "key"))
	}
	if r.Expired > 0 {
		fmt.Fprintf(&b, "Already expired: %s.\n", importer.Count(r.Expired, "key"))
	}
	var leftOut int64
	for _, o := range r.LeftOut {
		leftOut += o.Count
		fmt.Fprintf(&b, "Not supported: %s (%s)\n", o.What, importer.Digits(o.Count))
		for _, name := range o.Names[:min(len(o.Names), shownNames)] {
			fmt.Fprintf(&b, "  %s\n", name)
		}
		if o.Count > shownNames {
			fmt.Fprintf(&b, "  and %s more; --json names up to 1,000\n", importer.Digits(o.Count-shownNames))
		}
	}
	for _, evidence := range r.Missing {
		fmt.Fprintf(&b, "Missing: %s\n", evidence)
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(&b, "Warning: %s\n", warning)
	}
	r.printEviction(&b)
	data := importer.Count(r.Keys, "key")
	if r.Users > 0 {
		data += " and " + importer.Count(int64(r.Users), "user")
	}
	if r.Server != "" {
		data += " from " + r.Server
	}
	took := time.Duration(r.Seconds * float64(time.Second)).Round(time.Millisecond)
	switch {
	case r.usersOnly && r.Settings && r.Users == 0:
	case r.usersOnly && r.Check:
		fmt.Fprintf(&b, "The file is valid. An import would write %s.\n", importer.Count(int64(r.Users), "user"))
	case r.usersOnly:
		fmt.Fprintf(&b, "Imported %s. No key was changed.\n", importer.Count(int64(r.Users), "user"))
	case r.Check:
		fmt.Fprintf(&b, "The data is valid. An import would write %s.\n", data)
		r.printMemory(&b)
	case r.KeepExisting != nil:
		fmt.Fprintf(&b, "Restored %s and kept %s in %v.\n",
			importer.Count(r.KeepExisting.Restored, "key"), importer.Count(r.KeepExisting.Kept, "existing key"), took)
		r.printKept(&b)
		r.printTooLarge(&b)
	case r.Followed == nil:
		fmt.Fprintf(&b, "Imported %s in %v.\n", data, took)
	default:
		fmt.Fprintf(&b, "Imported %s, and then applied %s.\n", data, importer.Count(r.Followed.Commands, "command"))
	}
	if r.Libraries > 0 {
		fmt.Fprintf(&b, "Function libraries: %s.\n", importer.Digits(int64(r.Libraries)))
	}
	if r.Settings {
		b.WriteString("Imported the settings.\n")
	}
	if r.Evicted > 0 {
		fmt.Fprintf(&b, "The cluster has evicted %s meanwhile, so up to that many imported keys are missing.\n"+
			"To keep them all, raise --max-memory or add nodes, and import again.\n", importer.Count(r.Evicted, "key"))
	}
	if len(r.Masters) == 1 {
		fmt.Fprintf(&b, "The data is from the master %s. Writes to any other server are not included.\n", r.Masters[0])
	} else if len(r.Masters) > 1 {
		fmt.Fprintf(&b, "The data is from the masters %s. Writes to any other server are not included.\n", strings.Join(r.Masters, ", "))
	}
	switch {
	case r.Followed == nil || r.Error != "" || r.Evicted > 0 || len(r.Missing) > 0:
	case leftOut == 0 && r.selective:
		b.WriteString("The selected keys were copied, and received no further writes. Their clients can switch over.\n")
	case leftOut == 0:
		b.WriteString("Everything was copied, and Redis received no further writes. Clients can switch over.\n")
	default:
		b.WriteString("All supported data was copied, and Redis received no further writes.\n")
	}
	verb := "Left out"
	if leftOut > 0 {
		if r.Check {
			verb = "It would leave out"
		}
		fmt.Fprintf(&b, "%s %s that Understudy cannot hold; see above.\n", verb, importer.Count(leftOut, "item"))
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func (r importResult) tooLarge() int64 {
	if r.KeepExisting == nil {
		return 0
	}
	return r.KeepExisting.TooLarge
}

// printTooLarge names all the keys that it can, because each needs a decision.
func (r importResult) printTooLarge(out io.Writer) {
	if r.tooLarge() == 0 {
		return
	}
	fmt.Fprintf(out, "Skipped %s too large to write atomically:\n", importer.Count(r.tooLarge(), "missing key"))
	printNames(out, r.KeepExisting.TooLargeNames, r.tooLarge())
	fmt.Fprintln(out, strings.ReplaceAll(r.Advice, ". ", ".\n"))
}

// printKept names all the keys that it can, because a second import could not distinguish them from the restored keys.
func (r importResult) printKept(out io.Writer) {
	if o := r.KeepExisting; o.Kept > 0 {
		fmt.Fprintln(out, "These keys were kept, so they may lack what the file holds:")
		printNames(out, o.KeptNames, o.Kept)
	}
}

// printNames prints the names of the first keys, and how many more there are.
func printNames(out io.Writer, names []string, count int64) {
	for _, name := range names {
		fmt.Fprintf(out, "  %s\n", name)
	}
	if more := count - int64(len(names)); more > 0 {
		fmt.Fprintf(out, "  and %s more\n", importer.Digits(more))
	}
}

const tooLargeAdvice = "Raise --memory-budget on all nodes, which helps up to 8 GiB, and run the same command again. " +
	"Or import such a key with --db N --match KEY --replace. That overwrites any newer value."

// printEviction reports a source that evicts keys. Its applications may rely on that to stay below the memory limit.
func (r importResult) printEviction(out io.Writer) {
	switch policy, known := eviction.ParsePolicy(r.EvictionPolicy); {
	case r.EvictionPolicy == "":
	case !known:
		fmt.Fprintf(out, "The source has the eviction policy %s, which Understudy lacks; see 'understudy settings --help'.\n", r.EvictionPolicy)
	case policy == eviction.None:
		fmt.Fprintf(out, "The source has the eviction policy %v, which is also the default here.\n", policy)
	default:
		fmt.Fprintf(out, "The source has the eviction policy %[1]v, which an import does not copy. To set it, run\n"+
			"'understudy settings --eviction-policy %[1]v', with --eviction-prefix or --eviction-databases to protect locks and queues.\n", policy)
	}
}

func (r importResult) printMemory(out io.Writer) {
	if r.Keys > 0 {
		fmt.Fprintf(out, "The keys need about %s of --max-memory on a node that holds all of them.\n", terminal.Size(r.DataBytes))
		fmt.Fprintf(out, "Such a node needs a memory budget of at least %s.\n", terminal.Size(r.NodeBytes))
	}
}

func (r importResult) printKeys(out io.Writer) {
	if len(r.Databases) == 0 {
		return
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(w, "DB\tKEYS\t%s\tWITH TTL\tMEMORY\t\n", strings.ToUpper(strings.Join(importer.TypeNames[:], "\t")))
	for _, d := range r.Databases {
		fmt.Fprintf(w, "%d\t%s\t", d.Number, importer.Digits(d.Keys))
		for _, name := range importer.TypeNames {
			fmt.Fprintf(w, "%s\t", importer.Digits(d.Types[name]))
		}
		fmt.Fprintf(w, "%s\t%s\t\n", importer.Digits(d.Deadlines), terminal.Size(d.DataBytes))
	}
	w.Flush()
}

// An importProgress shows the state of an import: in one line that it rewrites on a terminal, and otherwise in a new
// line at each change of state and every few seconds.
type importProgress struct {
	errs io.Writer
	json bool

	mu      sync.Mutex
	line    *cli.StatusLine
	state   string
	printed time.Time
}

const logInterval = 5 * time.Second

func newImportProgress(errs io.Writer, asJSON bool) *importProgress {
	return &importProgress{errs: errs, json: asJSON, line: cli.NewStatusLine(errs), printed: time.Now()}
}

// watch shows progress until the returned function is called. With once, the import ends by itself, so the user is not
// told how to end it. A hangup ends ctx, and an interrupt ends both contexts.
func (p *importProgress) watch(ctx, interrupted context.Context, im *importer.Importer, once bool) (stop func()) {
	explainHangup := sync.OnceFunc(func() {
		if ctx.Err() != nil && interrupted.Err() == nil {
			p.notify("Received SIGHUP, which interrupts the import. Use nohup or tmux to outlive a terminal.")
		}
	})
	done := make(chan struct{})
	var wait sync.WaitGroup
	wait.Go(func() {
		tick := time.NewTicker(cli.DrawEvery)
		defer tick.Stop()
		for interrupt, following := ctx.Done(), false; ; {
			select {
			case <-done:
				return
			case <-interrupt:
				interrupt = nil
				explainHangup()
				p.notify("Finishing the work that is under way. Interrupt again to exit at once.")
			case <-tick.C:
				now := im.Progress()
				if now.Lag != nil && !following && !once {
					p.notify("The snapshot is loaded. To switch over, stop the writers, wait until the lag is 0, and press Ctrl-C.")
				}
				following = now.Lag != nil
				p.show(now)
			}
		}
	})
	return func() {
		close(done)
		wait.Wait()
		explainHangup()
		p.line.Clear()
	}
}

func (p *importProgress) notify(message string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.line.Clear()
	if p.json {
		_ = json.NewEncoder(p.errs).Encode(map[string]string{"message": message}) // an error here must not fail the import
	} else {
		fmt.Fprintln(p.errs, message)
	}
}

func (p *importProgress) show(now importer.Progress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Phase == "" {
		return
	}
	if p.line.IsTerminal() && !p.json {
		p.line.ShowText(describeProgress(now))
		return
	}
	state := string(now.Phase)
	if lag := now.Lag; lag != nil {
		state = fmt.Sprint(lag.Unknown, lag.Bytes == 0 && lag.Stale == 0 && lag.IdleSeconds >= 1)
	}
	if since := time.Since(p.printed); since < logInterval && (state == p.state || since < time.Second) {
		return
	}
	p.state, p.printed = state, time.Now()
	if p.json {
		_ = json.NewEncoder(p.errs).Encode(now) // an error here must not fail the import
	} else {
		fmt.Fprintln(p.errs, describeProgress(now))
	}
}

func describeProgress(p importer.Progress) string {
	keys, mebibytes := importer.Count(p.Keys, "key"), float64(p.Bytes)/(1<<20)
	switch {
	case p.Lag != nil:
		return "following: " + describeLag(*p.Lag)
	case p.Phase == importer.Waiting:
		return "waiting for Redis to prepare its snapshot"
	case p.Size > 0:
		return fmt.Sprintf("%s: %d%% of %.1f MiB, %s", p.Phase, 100*p.Bytes/p.Size, float64(p.Size)/(1<<20), keys)
	}
	return fmt.Sprintf("%s: %.1f MiB, %s", p.Phase, mebibytes, keys)
}

func describeLag(lag importer.Lag) string {
	if lag.MasterLinkDown {
		return "lag unknown, because Redis is a replica whose link to its master is down"
	}
	if lag.Unknown {
		return "lag unknown, because Redis does not answer"
	}
	text := fmt.Sprintf("lag %s (%.1f s), %s applied", importer.Count(lag.Bytes, "byte"), lag.Seconds, importer.Count(lag.Commands, "command"))
	if lag.Stale > 0 {
		text += ", " + importer.Count(int64(lag.Stale), "key") + " to copy again"
	}
	if lag.IdleSeconds >= 1 && lag.Bytes == 0 {
		text += fmt.Sprintf(", no write for %.0f s", lag.IdleSeconds)
	}
	return text
}
