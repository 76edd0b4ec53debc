package functions

import (
	"bytes"
	"slices"
	"strings"

	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/reply"
)

const engineName = "LUA"

// List writes the reply to FUNCTION LIST, for the libraries whose names match a pattern in any case.
func (s *Set) List(w *reply.Writer, pattern []byte, withCode bool) {
	pattern = bytes.ToLower(pattern)
	listed := slices.DeleteFunc(slices.Clone(s.libraries), func(l *Library) bool { return !redis.Match(pattern, strings.ToLower(l.Name)) })
	w.Array(len(listed))
	for _, l := range listed {
		if withCode {
			w.Map(4)
		} else {
			w.Map(3)
		}
		w.Text("library_name")
		w.Text(l.Name)
		w.Text("engine")
		w.Text(engineName)
		w.Text("functions")
		w.Array(len(l.Functions))
		for _, f := range l.Functions {
			describe(w, f)
		}
		if withCode {
			w.Text("library_code")
			w.Bulk(l.Text)
		}
	}
}

func describe(w *reply.Writer, f lua.Function) {
	w.Map(3)
	w.Text("name")
	w.Text(f.Name)
	w.Text("description")
	if f.HasDescription {
		w.Text(f.Description)
	} else {
		w.Null()
	}
	w.Text("flags")
	flags := f.Flags.Names()
	w.Set(len(flags))
	for _, flag := range flags {
		w.Status(flag)
	}
}

// Stats writes the reply to FUNCTION STATS. No function is running from the view of a command, because calls are atomic.
func (s *Set) Stats(w *reply.Writer) {
	w.Map(2)
	w.Text("running_script")
	w.Null()
	w.Text("engines")
	w.Map(1)
	w.Text(engineName)
	w.Map(2)
	w.Text("libraries_count")
	w.Count(len(s.libraries))
	w.Text("functions_count")
	w.Count(len(s.callees))
}
