package importer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/kv/internal/data/rdb"
	"github.com/understudy-kv/understudy/kv/internal/scripting/functions"
	"github.com/understudy-kv/understudy/kv/internal/scripting/librarymemory"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/router"
	"github.com/understudy-kv/understudy/kv/store"
)

// Each shard of a source has its own function libraries, and the cluster may have further ones. So the import never repeats a
// FUNCTION command. It tracks the libraries of each shard, and then loads or deletes single libraries until the cluster has
// every library that any shard has. It deletes only libraries that it has copied.

// libraryTexts maps the names of function libraries to their texts.
type libraryTexts map[string][]byte

func (t libraryTexts) add(text []byte) { t[string(rdb.LibraryName(text))] = bytes.Clone(text) }

// apply repeats a replicated FUNCTION command. The source has accepted it, so it has no conflicts.
func (t libraryTexts) apply(c *command) error {
	is := func(subcommand string, args int) bool {
		return len(c.args) >= args && redis.EqualFold(c.args[1], subcommand)
	}
	switch {
	case is("load", 3):
		t.add(c.args[len(c.args)-1])
	case is("delete", 3):
		delete(t, string(c.args[2]))
	case is("flush", 2):
		clear(t)
	case is("restore", 3):
		texts, err := rdb.ReadFunctionsPayload(c.args[2], store.MaxLongBytes)
		if c.hasOption(3, "flush") {
			clear(t)
		}
		for _, text := range texts {
			t.add(text)
		}
		return err
	default:
		return fmt.Errorf("unknown subcommand %s", quote(c.args[min(1, len(c.args)-1)]))
	}
	return nil
}

// A libraryCopier keeps the cluster's libraries equal to the source's. It is safe for concurrent use.
type libraryCopier struct {
	im *Importer

	mu      sync.Mutex
	shards  map[int]libraryTexts
	copied  map[string]bool   // the libraries that the cluster has from the source
	skipped map[string]string // why each of the source's other libraries cannot be loaded
	count   int               // for [Report.Libraries]

	// A check has no cluster, and loads the libraries into a store of its own.
	trial      *store.Store
	trialStamp uint64
}

func newLibraryCopier(im *Importer) *libraryCopier {
	return &libraryCopier{im: im, shards: map[int]libraryTexts{}, copied: map[string]bool{}}
}

// note records the present libraries of a shard.
func (l *libraryCopier) note(shard int, texts libraryTexts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shards[shard] = maps.Clone(texts)
}

// merged returns the libraries of all shards, and the names of the libraries that differ between shards. The first shard
// wins, so a lagging shard cannot bring an earlier version back.
func (l *libraryCopier) merged() (all libraryTexts, differing map[string]bool) {
	all, differing = libraryTexts{}, map[string]bool{}
	for _, shard := range slices.Sorted(maps.Keys(l.shards)) {
		for name, text := range l.shards[shard] {
			if first, exists := all[name]; !exists {
				all[name] = text
			} else if !bytes.Equal(first, text) {
				differing[name] = true
			}
		}
	}
	return all, differing
}

// update makes the cluster match what has been noted. It also retries the skipped libraries, which may fit by now.
func (l *libraryCopier) update(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	wanted, _ := l.merged()
	skipped := map[string]string{}
	if len(wanted)+len(l.copied) > 0 {
		if err := l.copy(ctx, wanted, skipped); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(skipped)) {
		if announce := l.im.tally.firstOmission; announce != nil && skipped[name] != l.skipped[name] {
			announce(skippedLibrary+printable(skipped[name]), quote([]byte(name)))
		}
	}
	l.skipped, l.count = skipped, len(wanted)-len(skipped)
	return nil
}

// copy gives the cluster the wanted libraries, and adds the reason to skipped for each library that it cannot load.
func (l *libraryCopier) copy(ctx context.Context, wanted libraryTexts, skipped map[string]string) error {
	present, obstacle, err := l.read(ctx)
	if err != nil || obstacle != "" {
		for name := range wanted {
			skipped[name] = obstacle
		}
		return err
	}
	for name := range l.copied {
		if _, stays := wanted[name]; !stays {
			if err := l.delete(name); err != nil {
				return err
			}
		}
	}
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		switch old, exists := present[name]; {
		case exists && bytes.Equal(old, wanted[name]):
			l.copied[name] = true
		case exists && l.im.options.KeepExisting:
			l.im.tally.warn(fmt.Sprintf("The cluster keeps its own version of the function library %s.", quote([]byte(name))))
		default:
			missing = append(missing, name)
		}
	}
	// A library may need a function's name or some memory that a later library gives up.
	for hasChanged := true; hasChanged; {
		hasChanged = false
		var failed []string
		for _, name := range missing {
			if ctx.Err() != nil {
				return ErrInterrupted
			}
			reason, err := l.load(ctx, wanted[name])
			switch {
			case err != nil:
			case reason == "":
				if present[name] != nil && !l.copied[name] {
					l.im.tally.warn(fmt.Sprintf("The cluster's function library %s was replaced by the source's version.", quote([]byte(name))))
				}
				delete(skipped, name)
				l.copied[name], hasChanged = true, true
				continue
			case l.copied[name]: // clients must not call a version that the source has replaced
				err, hasChanged = l.delete(name), true
				delete(present, name)
			}
			if err != nil {
				return err
			}
			skipped[name], failed = reason, append(failed, name)
		}
		missing = failed
	}
	return nil
}

// level returns the feature level of the cluster. The client's map may be outdated.
func (l *libraryCopier) level(ctx context.Context) (uint64, error) {
	cluster := l.im.options.Cluster
	if cluster == nil || cluster.Map().Level >= store.FidelityLevel {
		return store.FidelityLevel, nil
	}
	asking, cancel := context.WithTimeout(ctx, l.im.options.Timeout)
	defer cancel()
	m, err := cluster.Admin(asking, directory.Command{})
	if ctx.Err() != nil {
		return 0, ErrInterrupted
	}
	return m.Level, explainCall(err)
}

// read returns the libraries of the cluster, or the reason why the import cannot load any library.
func (l *libraryCopier) read(ctx context.Context) (_ libraryTexts, obstacle string, err error) {
	if level, err := l.level(ctx); err != nil || level < store.FidelityLevel {
		return nil, fmt.Sprintf("functions need feature level %d, but the cluster is at level %d", store.FidelityLevel, level), err
	}
	result, err := l.run(store.GetLibrariesOp(true), 0)
	switch {
	case errors.Is(err, router.ErrPermission):
		return nil, "the import's client cannot load libraries, because it is logged in as a user", nil
	case err != nil:
		return nil, "", err
	case result.Code != store.OK:
		return nil, "", fmt.Errorf("cannot read the cluster's function libraries: %s", result.ErrorText())
	}
	libraries, err := functions.Decode(result.EncodedLibraries(), &functions.Set{})
	texts := libraryTexts{}
	for _, library := range libraries.Libraries() {
		texts[library.Name] = library.Text
	}
	return texts, "", err
}

// load loads a library, or returns the reason why that is impossible.
func (l *libraryCopier) load(ctx context.Context, text []byte) (reason string, err error) {
	if err := functions.CheckLength(text); err != nil {
		return strings.TrimPrefix(err.Error(), "ERR "), nil
	}
	change := functions.Change{Action: functions.Load, Policy: functions.Replace, Argument: text}
	if l.im.options.KeepExisting { // a client may have loaded its own version by now
		change.Policy = functions.Append
	}
	if nodes, ok := l.im.options.Cluster.(librarymemory.Nodes); ok {
		change.MemoryLimit = librarymemory.Limit(ctx, l.im.options.Cluster.Map().Map, nodes)
	}
	result, err := l.change(change)
	switch {
	case err != nil || result.Code == store.OK:
		return "", err
	case result.Code == store.Failed:
		reason = strings.TrimSpace(strings.TrimPrefix(string(result.Value), "-"))
	default:
		reason = result.ErrorText()
	}
	return strings.TrimPrefix(reason, "ERR "), nil
}

// delete deletes a library, unless a client has already deleted it.
func (l *libraryCopier) delete(name string) error {
	result, err := l.change(functions.Change{Action: functions.Delete, Argument: []byte(name)})
	if err == nil && result.Code != store.OK && result.Code != store.Failed {
		err = fmt.Errorf("cannot delete the function library %s: %s", quote([]byte(name)), result.ErrorText())
	}
	delete(l.copied, name)
	return err
}

func (l *libraryCopier) change(c functions.Change) (store.Result, error) {
	if l.im.options.Cluster != nil {
		l.im.tally.update(func(r *Report) { r.Started = true })
	}
	return l.run(store.ChangeLibrariesOp(c), router.Everywhere)
}

// run runs an operation in the cluster, or in the store of a check.
func (l *libraryCopier) run(op store.Op, partition int) (store.Result, error) {
	if l.im.options.Cluster == nil {
		return l.try(op), nil
	}
	call := &router.Call{Ops: []store.Op{op}, Partition: partition}
	if err := l.im.run(call); err != nil {
		return store.Result{}, err
	}
	return call.Results[0], lackOfSpace(call.Results[0])
}

func (l *libraryCopier) try(op store.Op) store.Result {
	if l.trial == nil {
		l.trial, l.trialStamp = store.New(), 1
		l.trial.Apply(l.trialStamp, store.RaiseCommand(store.Level))
	}
	l.trialStamp++
	session := store.Session{ID: 1, Born: 1, Serial: l.trialStamp - 1, Acked: l.trialStamp - 2}
	command := store.Command{Session: session, Ops: []store.Op{op}, Large: true}
	reply, err := store.DecodeReply(l.trial.Apply(l.trialStamp, command.AppendTo(nil)))
	if err != nil || reply.Verdict != store.Applied {
		panic(fmt.Sprintf("importer: the store of a check has refused a command: %v, %v", reply.Verdict, err))
	}
	return reply.Results[0]
}

// skippedLibrary is followed by the reason in an [Omission].
const skippedLibrary = "function library: "

// addToTally records the final state. A library that the source has since deleted or corrected does not count as left out.
func (l *libraryCopier) addToTally() {
	t := &l.im.tally
	t.firstOmission = nil // the operator needs no notice besides the report
	t.update(func(r *Report) { r.Libraries = l.count })
	all, differing := l.merged()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if reason := l.skipped[name]; reason != "" {
			t.omit(skippedLibrary+reason, 0, []byte(name))
		} else if differing[name] {
			t.omit(skippedLibrary+"the shards have different versions, and the cluster can hold only one", 0, []byte(name))
		}
	}
}
