package twins

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/redis/draw"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/check"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The checks of the twins workload.
const (
	// TwinsReplyAlike requires that a command has the same reply however it is sent, and wherever its keys are.
	TwinsReplyAlike = "twins-reply-alike"
	// TwinsHoldAlike requires that the same commands leave the same data however they are sent and wherever their keys are, and that
	// this data is not lost.
	TwinsHoldAlike = "twins-hold-alike"
	// WatchSeesWrites requires that every command that changes a watched key fails the transaction.
	WatchSeesWrites = "watch-sees-writes"
)

type twinHistory struct {
	*exempt.Tally
	replies []twinReply
	audits  []twinAudit
	watches []twinWatch
}

// A twinReply holds the replies of both families to one command.
type twinReply struct {
	command                        twinCommand
	way                            driver.Way
	at                             time.Duration
	subject, reference             reply.Value
	subjectPrefix, referencePrefix string
	// population lists the elements from which the command has chosen at random, if it does that.
	population reply.Value
}

// A twinAudit holds readings of a family that gets no more commands. At least one reading must equal one of the allowed
// contents.
type twinAudit struct {
	prefix        string
	at            time.Duration
	allowed, seen []twinContents
}

// A twinWatch holds the state of a key at WATCH, and in a transaction that has run afterwards.
type twinWatch struct {
	key           string
	commands      []driver.Command // that ran in between
	at            time.Duration
	before, after string
}

func (h *twinHistory) check() (violations []check.Violation) {
	for _, r := range h.replies {
		got, want := r.normalize(r.subject, r.subjectPrefix), r.normalize(r.reference, r.referencePrefix)
		h.Excuses(exempt.RoughTimes, driver.Spell(r.withoutTimes(r.reference)) != driver.Spell(r.reference))
		if got != want && !h.excusesDifference(r) {
			got, want = fromDifference(got, want)
			violations = append(violations, driver.NewViolation(TwinsReplyAlike, r.at,
				"%s returned %s when sent as %s, but %s on equal keys in one partition",
				r.command.on(r.subjectPrefix), driver.Shorten(got), r.way, driver.Shorten(want)))
			break // later differences may follow from this one
		}
	}
	for _, a := range h.audits {
		if problem := a.problem(); problem != "" {
			violations = append(violations, driver.NewViolation(TwinsHoldAlike, a.at, "%s", problem))
		}
	}
	for _, w := range h.watches {
		if w.before != w.after {
			violations = append(violations, driver.NewViolation(WatchSeesWrites, w.at,
				"EXEC ran although the watched key %s was changed by %v", w.key, w.commands))
		}
	}
	return violations
}

// excusesDifference reports whether two different replies may still come from equal keys.
func (h *twinHistory) excusesDifference(r twinReply) bool {
	const maxLuaErrorBytes = 16 << 10 // see docs/use/scripts.md
	isEstimate := slices.Contains([]string{"memory|usage", "object|idletime", "object|freq"}, r.command.row.Name)
	if h.Excuses(exempt.Estimates, isEstimate && r.subject.Kind == ':' && r.reference.Kind == ':') {
		return true
	}
	if !r.isInScript() || !r.reference.IsError() || len(r.reference.Text) <= maxLuaErrorBytes {
		return false
	}
	r.reference.Text = r.reference.Text[:maxLuaErrorBytes]
	return h.Excuses(exempt.CutScriptError, r.normalize(r.subject, r.subjectPrefix) == r.normalize(r.reference, r.referencePrefix))
}

func (r twinReply) isInScript() bool { return r.way == driver.Scripted || r.way == guessing }

func (a twinAudit) problem() string {
	for _, seen := range a.seen {
		if slices.ContainsFunc(a.allowed, func(allowed twinContents) bool { return slices.Equal(seen, allowed) }) {
			return ""
		}
	}
	var differences []string
	for _, allowed := range a.allowed {
		got, want := append(slices.Clip(a.seen[0]), "no further key"), append(slices.Clip(allowed), "no further key")
		for got[0] == want[0] {
			got, want = got[1:], want[1:]
		}
		differences = append(differences, fmt.Sprintf("%s instead of %s", driver.Shorten(got[0]), driver.Shorten(want[0])))
	}
	return fmt.Sprintf("the keys %s* have %s", a.prefix, strings.Join(differences, ", or else "))
}

// fromDifference drops most of the common start of two long texts.
func fromDifference(a, b string) (string, string) {
	const context = 80
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}
	from := max(same-context, 0)
	return a[from:], b[from:]
}

// normalize formats a reply without the parts that depend on clocks, on chance, or on the way in which the command was
// sent.
func (r twinReply) normalize(v reply.Value, prefix string) string {
	v = r.withoutTimes(v)
	if r.command.population() != nil {
		v = r.withoutChoices(v)
	}
	if r.isInScript() {
		v = driver.MapLeaves(v, asFromScript)
	}
	if r.way.Atomic() && r.command.row.is("blocking") && v.Null { // Redis returns a different kind of null when a blocking command cannot block
		v.Kind = '_'
	}
	return strings.ReplaceAll(driver.Spell(v), strings.TrimRight(prefix, driver.PaddingLetter), twinPlaceholder)
}

// withoutTimes rounds or removes what depends on the moment at which a command has run.
func (r twinReply) withoutTimes(v reply.Value) reply.Value {
	switch r.command.row.Name {
	case "ttl", "httl":
		v = roughTTL(v, 1)
	case "pttl", "hpttl":
		v = roughTTL(v, 1000)
	case "expiretime", "hexpiretime":
		v = roughDeadline(v, 1)
	case "pexpiretime", "hpexpiretime":
		v = roughDeadline(v, 1000)
	case "xinfo|stream", "xinfo|consumers":
		v = withoutStreamTimes(v)
	case "xpending":
		if len(r.command.words) > 3 {
			v = withoutDeliveryTimes(v)
		}
	case "dump":
		if !v.IsError() && payloadHasTimes(v.Text) {
			v.Text = nil
		}
	}
	return v
}

// asFromScript removes the details that a value loses when it passes through Lua, and the script position that Lua adds
// to an error.
func asFromScript(v reply.Value) reply.Value {
	const exactInDoubles = 1 << 53
	n := driver.Number(v)
	switch {
	case v.Null:
		v.Kind = '_'
	case v.IsError():
		text, _, _ := strings.Cut(string(v.Text), " script: ")
		v.Text = []byte(text)
	case v.Kind == ':' && (n >= exactInDoubles || n <= -exactInDoubles):
		v.Text = []byte("(large)")
	}
	return v
}

// twinLifetime is 50 years in seconds. Relative TTLs are one or two times this value. That distinguishes them from each
// other and from the absolute deadlines, although a simulated clock can be wrong by ten years.
const twinLifetime = 50 * 365 * 24 * 60 * 60

// roughTTL rounds the positive numbers in a reply to multiples of twinLifetime. The numbers are in units of which a
// second has perSecond.
func roughTTL(v reply.Value, perSecond int64) reply.Value {
	return driver.MapLeaves(v, func(leaf reply.Value) reply.Value {
		if n := driver.Number(leaf); n > 0 {
			leaf.Text = inLifetimes(n / perSecond)
		}
		return leaf
	})
}

// roughDeadline is like roughTTL for Unix times. Deadlines that a command gave as absolute times stay exact.
func roughDeadline(v reply.Value, perSecond int64) reply.Value {
	const now = 1_400_000_000 // within 15 years of both the simulated time and the real time
	return driver.MapLeaves(v, func(leaf reply.Value) reply.Value {
		n := driver.Number(leaf)
		drawn := n/perSecond >= draw.FirstDeadline && n/perSecond <= draw.FirstDeadline+draw.DeadlineSpan
		if n > 0 && !drawn {
			leaf.Text = inLifetimes(n/perSecond - now)
		}
		return leaf
	})
}

func inLifetimes(seconds int64) []byte {
	return []byte(strconv.FormatInt(min((seconds/(twinLifetime/2)+1)/2, 3), 10) + " lifetimes")
}

// payloadHasTimes reports whether a reply of DUMP holds a stream, or a hash whose fields have TTLs.
func payloadHasTimes(payload []byte) bool {
	const firstStreamType = 15
	return len(payload) > 0 && payload[0] >= firstStreamType
}

// withoutStreamTimes removes the times from a reply of XINFO, or from a part of it that is a map or a list of maps.
func withoutStreamTimes(v reply.Value) reply.Value {
	v.Items = slices.Clone(v.Items)
	for i, item := range v.Items {
		name := ""
		if i%2 == 1 {
			name = string(v.Items[i-1].Text)
		}
		switch name {
		case "idle", "inactive", "seen-time", "active-time":
			v.Items[i].Text = nil
		case "pending":
			v.Items[i] = withoutDeliveryTimes(item)
		case "", "groups", "consumers":
			v.Items[i] = withoutStreamTimes(item)
		}
	}
	return v
}

// withoutDeliveryTimes removes the times from a list of pending entries, each of which ends with a time and a count.
func withoutDeliveryTimes(v reply.Value) reply.Value {
	v.Items = slices.Clone(v.Items)
	for i, entry := range v.Items {
		if n := len(entry.Items); n >= 2 {
			v.Items[i].Items = slices.Delete(slices.Clone(entry.Items), n-2, n-1)
		}
	}
	return v
}

// population returns the command that lists the elements from which a command chooses at random, or nil.
func (c twinCommand) population() *twinCommand {
	if len(c.words) < 2 {
		return nil
	}
	key := c.words[1]
	switch c.row.Name {
	case "spop", "srandmember":
		return &twinCommand{words: []string{"SMEMBERS", key}}
	case "hrandfield":
		return &twinCommand{words: []string{"HGETALL", key}}
	case "zrandmember":
		return &twinCommand{words: []string{"ZRANGE", key, "0", "-1", "WITHSCORES"}}
	}
	return nil
}

// withoutChoices replaces each valid random choice in a reply with a placeholder. Invalid choices stay, and so cause a
// difference.
func (r twinReply) withoutChoices(v reply.Value) reply.Value {
	c, width := r.command, 1
	if c.row.Group != "set" {
		width = 2
	}
	available := map[string]string{}
	for element := range slices.Chunk(driver.LeafTexts(r.population), width) {
		available[element[0]] = element[len(element)-1]
	}
	repeats := len(c.words) > 2 && strings.HasPrefix(c.words[2], "-")
	withValues := c.has("WITHVALUES") || c.has("WITHSCORES")
	if v.Kind == '~' { // SPOP is compared with SRANDMEMBER, which returns an array
		v.Kind = '*'
	}
	var value *string // the value that must follow the previous element, if any
	return driver.MapLeaves(v, func(leaf reply.Value) reply.Value {
		text := string(leaf.Text)
		next, valid := available[text]
		switch {
		case leaf.Null || leaf.IsError():
			return leaf
		case value != nil:
			valid, value = text == *value, nil
		case withValues:
			value = &next
			fallthrough
		default:
			if !repeats {
				delete(available, text)
			}
		}
		if valid {
			leaf.Text = []byte("(any)")
		}
		return leaf
	})
}
