package store

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/kv/collection"
)

var conditionNames = [...]string{
	Always: "always", IfAbsent: "if-absent", IfPresent: "if-present",
	IfValue: "if-value", IfVersion: "if-version",
}

var codeNames = [...]string{
	OK: "ok", Absent: "absent", Mismatch: "mismatch", NotANumber: "not-a-number",
	Overflow: "overflow", TooLarge: "too-large", OnlyRanges: "only-ranges",
	WrongType: "wrong-type", Failed: "failed", Aborted: "aborted", OutOfMemory: "out-of-memory", Internal: "internal",
	DiskFull: "disk-full", MissingScript: "missing-script", Elsewhere: "elsewhere",
}

var verdictNames = [...]string{
	Applied: "applied", Invalid: "invalid", SessionExpired: "session-expired",
	StaleSerial: "stale-serial", Forgotten: "forgotten", WindowFull: "window-full",
	Crowded: "crowded", Early: "early", Locked: "locked", PiecesLost: "pieces-lost", OverCeiling: "over-ceiling",
	Misplaced: "misplaced", Fenced: "fenced", Denied: "denied",
}

// String names c in lower case.
func (c Condition) String() string { return name(conditionNames[:], uint8(c)) }

// String names c in lower case.
func (c Code) String() string { return name(codeNames[:], uint8(c)) }

// String names v in lower case.
func (v Verdict) String() string { return name(verdictNames[:], uint8(v)) }

// TypeName names the type of a key that is present, as Redis does.
func TypeName(t collection.Type) string {
	if t == collection.None {
		return "string"
	}
	return t.String()
}

func name(names []string, i uint8) string {
	if int(i) >= len(names) || names[i] == "" {
		return strconv.Itoa(int(i))
	}
	return names[i]
}

// String prints o in one line, with long keys and values truncated.
func (o Op) String() string {
	var b strings.Builder
	b.WriteString(o.Kind.String())
	if o.Kind == Scan || o.Kind == Follow || (o.Kind != Do && !o.IsScript() && !o.Keyless()) {
		b.WriteString(" " + cut(o.Key))
	}
	switch o.Kind {
	case Put, Append:
		b.WriteString(" " + cut(o.Value))
	case PutExpiring:
		fmt.Fprintf(&b, " %s ttl=%d at=%d", cut(o.Value), o.TTL, o.ExpiresAt)
	case Do, Eval, EvalReadOnly:
		if o.IsFunction() {
			b.WriteString(" function=" + cut(o.Value))
		}
		o.stringArgs(&b)
	case ChangeLibraries:
		change := o.libraryChange()
		fmt.Fprintf(&b, " action=%d policy=%d %s", change.Action, change.Policy, cut(change.Argument))
	case Require:
		fmt.Fprintf(&b, " version=%d", o.Version)
	case Range:
		fmt.Fprintf(&b, " [%d:%d]", o.Offset, o.Until)
	case Overwrite:
		fmt.Fprintf(&b, " [%d:] %s", o.Offset, cut(o.Value))
	case Add:
		fmt.Fprintf(&b, " %+d", o.Delta)
	case Scan:
		o.stringScan(&b)
	case Swap:
		fmt.Fprintf(&b, " with=%d", o.OtherDB)
	case ExportRange, MeasureRange:
		o.stringArgs(&b)
	case SetLayout:
		fmt.Fprintf(&b, " %v", o.Layout())
	case ExportPiece, KeepPiece:
		fmt.Fprintf(&b, " %s [%d:]", cut(o.Key), o.piecePosition())
	case OpenEpoch:
		fmt.Fprintf(&b, " term=%d", o.Term())
	case Decide:
		d, _ := o.Decision()
		fmt.Fprintf(&b, " epoch=%d steps=%v answers=%d", d.Epoch, d.Steps, len(d.Answers))
	case Step, Try:
		h, _ := o.StepHeader()
		fmt.Fprintf(&b, " %v committed=%v", h.ID, h.Committed)
	}
	if o.DB != 0 || o.OnlyDB {
		fmt.Fprintf(&b, " db=%d", o.DB)
	}
	o.stringCondition(&b)
	return b.String()
}

func (o Op) stringArgs(b *strings.Builder) {
	const shown = 8
	for _, arg := range o.Args[:min(len(o.Args), shown)] {
		b.WriteString(" " + cut(arg))
	}
	if len(o.Args) > shown {
		fmt.Fprintf(b, " and %d more", len(o.Args)-shown)
	}
}

func (o Op) stringScan(b *strings.Builder) {
	if len(o.End) > 0 {
		b.WriteString(" end=" + cut(o.End))
	}
	if len(o.Match) > 0 {
		b.WriteString(" match=" + cut(o.Match))
	}
	if o.Limit > 0 {
		fmt.Fprintf(b, " limit=%d", o.Limit)
	}
	if o.WithValues {
		b.WriteString(" values")
	}
}

func (o Op) stringCondition(b *strings.Builder) {
	switch o.If {
	case Always:
	case IfValue:
		b.WriteString(" if-value=" + cut(o.Expected))
	case IfVersion:
		fmt.Fprintf(b, " if-version=%d", o.Version)
	default:
		b.WriteString(" " + o.If.String())
	}
	if o.KeepTTL {
		b.WriteString(" keep-ttl")
	}
	if o.Long {
		b.WriteString(" long")
	}
	if o.ReturnOld {
		b.WriteString(" old")
	}
}

// String prints s in one line, or nothing if it is zero.
func (s Session) String() string {
	if s == (Session{}) {
		return ""
	}
	return fmt.Sprintf("%x@%d#%d>%d", s.ID, s.Born, s.Serial, s.Acked)
}

// String prints c in one line: its session as ID@Born#Serial>Acked, then its operations, or the first few of a long
// batch.
func (c Command) String() string {
	const shown = 4
	parts := make([]string, 0, shown+1)
	for i := range min(len(c.Ops), shown) {
		parts = append(parts, c.Ops[i].String())
	}
	if len(c.Ops) > shown {
		parts = append(parts, fmt.Sprintf("and %d more", len(c.Ops)-shown))
	}
	return strings.TrimSpace(c.Session.String() + " " + strings.Join(parts, "; "))
}

// String prints r in one line.
func (r Result) String() string {
	var b strings.Builder
	b.WriteString(r.Code.String())
	if r.Value != nil {
		b.WriteString(" " + cut(r.Value))
	}
	if r.Number != 0 {
		fmt.Fprintf(&b, " %d", r.Number)
	}
	if len(r.Keys) == 1 {
		b.WriteString(" 1 key")
	} else if r.Keys != nil {
		fmt.Fprintf(&b, " %d keys", len(r.Keys))
	}
	if r.Next != nil {
		b.WriteString(" next=" + cut(r.Next))
	}
	if r.Version != 0 {
		fmt.Fprintf(&b, " v%d", r.Version)
	}
	return b.String()
}

// String prints r in one line.
func (r Reply) String() string {
	const shown = 4
	parts := []string{r.Verdict.String()}
	for i := range min(len(r.Results), shown) {
		parts = append(parts, r.Results[i].String())
	}
	if len(r.Results) > shown {
		parts = append(parts, fmt.Sprintf("and %d more", len(r.Results)-shown))
	}
	return strings.Join(parts, "; ")
}

// cut quotes b. If b is long, it quotes only the beginning and adds the length.
func cut(b []byte) string {
	const shown = 24
	if len(b) <= shown {
		return strconv.Quote(string(b))
	}
	return fmt.Sprintf("%q…(%d)", b[:shown], len(b))
}
