package router

import (
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/level"
	"github.com/understudy-kv/understudy/kv/store"
)

// Most scripts take a channel's name from their text, from their arguments, or from both. From each count that a store has
// lacked, the router therefore learns a template, which predicts the audience of the script's later calls.

const (
	// maxTemplates is how many templates a script may have. A script that needs more is unpredictable.
	maxTemplates = 16
	// unpredictableTime is how long an unpredictable script goes straight to the coordinator. The router then starts over.
	unpredictableTime = 30 * time.Second
	// maxCountingScripts limits the scripts whose audiences an actor remembers.
	maxCountingScripts = 1024
	// maxTemplateArgs is how many arguments of a script are searched for the parts of a name.
	maxTemplateArgs = 256
)

// The counts of all templates fit into an operation.
const _ uint = level.ShortKeyBytes - maxTemplates*(store.MaxAudienceBytes+16)

// scriptAudiences is what an actor has learned about one script.
type scriptAudiences struct {
	templates          []template
	unpredictableUntil time.Duration // or zero
}

func (s *scriptAudiences) isUnpredictable() bool { return s.unpredictableUntil != 0 }

// A template builds an audience from the arguments of a script, which include its keys.
type template []templatePart

// A templatePart is some fixed text, followed by an argument.
type templatePart struct {
	text string
	arg  int // the index of the argument, or noArg
}

const noArg = -1

// audiencesOf returns what is known about the script of an operation, or nil.
func (a *Actor) audiencesOf(o *store.Op) *scriptAudiences {
	if !o.IsScript() {
		return nil
	}
	id := hash(o.ScriptHash())
	known := a.counts.scripts[id]
	if known != nil && known.isUnpredictable() && a.now >= known.unpredictableUntil {
		delete(a.counts.scripts, id)
		return nil
	}
	return known
}

// learnAudience records that the script of an operation has needed a count.
func (a *Actor) learnAudience(o *store.Op, audience store.Audience) {
	known := a.audiencesOf(o)
	if known == nil {
		if a.counts.scripts == nil || len(a.counts.scripts) >= a.config.Scale.Count(maxCountingScripts) {
			a.counts.scripts = map[uint64]*scriptAudiences{}
		}
		known = new(scriptAudiences)
		a.counts.scripts[hash(o.ScriptHash())] = known
	}
	predicts := func(t template) bool {
		predicted, _ := t.fill(o.Args)
		return predicted == audience
	}
	switch {
	case known.isUnpredictable() || slices.ContainsFunc(known.templates, predicts):
	case len(audience) > store.MaxAudienceBytes || len(known.templates) >= a.config.Scale.Count(maxTemplates):
		a.note(markUnpredictable)
		known.templates, known.unpredictableUntil = nil, a.now+unpredictableTime
	default:
		searched := o.Args[:min(len(o.Args), maxTemplateArgs)]
		known.templates = append(known.templates, newTemplate(audience, searched))
	}
}

// newTemplate returns a template that builds an audience from some arguments. Wherever arguments occur in the channel's
// name, it assumes that the longest of them is the source.
func newTemplate(audience store.Audience, args [][]byte) (t template) {
	name, from := string(audience), 0
	for at := 1; at < len(name); { // the first byte is the kind
		source, length := noArg, 0
		for i, arg := range args {
			if len(arg) > length && len(arg) <= len(name)-at && name[at:at+len(arg)] == string(arg) {
				source, length = i, len(arg)
			}
		}
		if source == noArg {
			at++
			continue
		}
		t = append(t, templatePart{name[from:at], source})
		at += length
		from = at
	}
	if from < len(name) {
		t = append(t, templatePart{name[from:], noArg})
	}
	return t
}

// fill returns the audience for some arguments. It reports false if an argument is missing, or the audience is too long.
func (t template) fill(args [][]byte) (_ store.Audience, ok bool) {
	length := 0
	for _, part := range t {
		if part.arg >= len(args) {
			return "", false
		}
		length += len(part.text)
		if part.arg != noArg {
			length += len(args[part.arg])
		}
	}
	if length > store.MaxAudienceBytes {
		return "", false
	}
	var b strings.Builder
	b.Grow(length)
	for _, part := range t {
		b.WriteString(part.text)
		if part.arg != noArg {
			b.Write(args[part.arg])
		}
	}
	return store.Audience(b.String()), true
}
