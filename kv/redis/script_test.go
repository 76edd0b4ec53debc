package redis_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
)

// TestScripts plays each file of testdata on a new store, in both protocols. A line is
//
//	COMMAND argument "in quotes" -> reply ; changes key ...
//
// where the keys are those for which WATCH notices the command. Replies are written as [format] does for RESP3; in
// addition, nil[] is a null array and (a b) a pair that is flat in RESP2. SLEEP 5ms lets time pass. The replies are
// those of Redis 7.0.15 unless a comment says otherwise.
func TestScripts(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("no scripts")
	}
	for _, file := range files {
		script, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(filepath.Base(file), func(t *testing.T) {
			play(t, string(script), false, strings.NewReplacer("{", "[", "}", "]", "~", "", "(", "", ")", "", ",", ""))
			play(t, string(script), true, strings.NewReplacer("nil[]", "nil", "(", "[", ")", "]"))
		})
	}
}

func play(t *testing.T, script string, resp3 bool, notation *strings.Replacer) {
	r := newReplica(t)
	r.resp3 = resp3
	for i, line := range strings.Split(script, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		if pause, err := time.ParseDuration(strings.TrimPrefix(line, "SLEEP ")); err == nil {
			r.stamp += uint64(pause)
			r.apply()
			continue
		}
		command, want, _ := strings.Cut(line, " -> ")
		if !strings.HasPrefix(want, "-ERR") {
			want = notation.Replace(want)
		}
		if got := r.watch(split(command)); got != want {
			t.Errorf("line %d, resp3=%v: %s\n got %s\nwant %s", i+1, resp3, command, got, want)
		}
	}
}

// A replica is a store with one client.
type replica struct {
	t             testing.TB
	store         *store.Store
	stamp, serial uint64
	resp3         bool
}

const startTime = 1_800_000_000 * uint64(time.Second)

func newReplica(t testing.TB) *replica { return newReplicaAt(t, store.Level) }

func newReplicaAt(t testing.TB, level uint64) *replica {
	r := &replica{t: t, store: store.New(), stamp: startTime}
	r.store.Apply(r.stamp, store.RaiseCommand(level))
	return r
}

// apply runs operations as one entry of the log.
func (r *replica) apply(ops ...store.Op) []store.Result {
	r.stamp, r.serial = r.stamp+1, r.serial+1
	session := store.Session{ID: 1, Born: startTime, Serial: r.serial, Acked: r.serial - 1}
	return r.results(ops, r.store.Apply(r.stamp, store.Command{Session: session, Ops: ops, Scripts: store.ScriptTexts(ops, true)}.AppendTo(nil)))
}

// run runs an operation as a leader does: a write goes through the log, and a read does not.
func (r *replica) run(op store.Op) store.Result {
	op.RESP3 = r.resp3
	if op.IsWrite() {
		return r.apply(op)[0]
	}
	ops := []store.Op{op}
	return r.results(ops, r.store.Read(store.Command{Ops: ops}.AppendTo(nil)))[0]
}

func (r *replica) results(ops []store.Op, encoded []byte) []store.Result {
	reply, err := store.DecodeReply(encoded)
	if bug := r.store.Bug(); err != nil || bug != nil || reply.Verdict != store.Applied {
		r.t.Fatalf("%v: verdict %v, error %v, bug %v", ops, reply.Verdict, err, bug)
	}
	return reply.Results
}

// do runs a command, and returns its reply as [format] writes it.
func (r *replica) do(command string) string {
	return format(r.t, r.run(store.DoOp(split(command))).Value)
}

func (r *replica) version(key []byte) uint64 {
	return r.run(store.Op{Kind: store.Exists, Key: key}).Version
}

// watch runs a command, and returns its reply and the keys that it has changed.
func (r *replica) watch(args [][]byte) string {
	op := store.DoOp(args)
	var before []uint64
	for key := range op.Keys() {
		before = append(before, r.version(key))
	}
	text := format(r.t, r.run(op).Value)
	var changed []string
	for i, key := range slices.Collect(op.Keys()) {
		if r.version(key) != before[i] && !slices.Contains(changed, string(key)) {
			changed = append(changed, string(key))
		}
	}
	if changed != nil {
		text += " ; changes " + strings.Join(changed, " ")
	}
	return text
}

var (
	argument  = regexp.MustCompile(`"[^"]*"|\S+`)
	plainWord = regexp.MustCompile(`^[\w.-]+$`)
)

func split(command string) (args [][]byte) {
	for _, word := range argument.FindAllString(command, -1) {
		if unquoted, err := strconv.Unquote(word); err == nil {
			word = unquoted
		}
		args = append(args, []byte(word))
	}
	return args
}

// format returns a reply as one line: bulk, +status, -error, :integer, ,double, nil, [array], ~[set], {map}. It fails
// the test unless there is exactly one reply, which is well-formed.
func format(t testing.TB, encoded []byte) string {
	v, rest, err := reply.Parse(encoded)
	if err != nil || len(rest) > 0 {
		t.Fatalf("malformed reply %.200q: %v", encoded, err)
	}
	return formatValue(v)
}

func formatValue(v reply.Value) string {
	var items []string
	for _, item := range v.Items {
		items = append(items, formatValue(item))
	}
	list := strings.Join(items, " ")
	switch {
	case v.Null && v.Kind == '*':
		return "nil[]"
	case v.Null:
		return "nil"
	case v.Kind == '*':
		return "[" + list + "]"
	case v.Kind == '~':
		return "~[" + list + "]"
	case v.Kind == '%':
		return "{" + list + "}"
	case v.Kind != '$':
		return string(v.Kind) + string(v.Text)
	case plainWord.Match(v.Text):
		return string(v.Text)
	}
	return strconv.QuoteToASCII(string(v.Text))
}
