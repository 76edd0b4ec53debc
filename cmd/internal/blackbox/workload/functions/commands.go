package functions

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/appends"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// A request is a command together with its meaning.
type request struct {
	driver.Command
	step
	// fails is part of the error that the command may return, or empty.
	fails string
	// inner are the commands that the function of a call runs.
	inner []appends.Step
}

// libraryText takes the library, the version and a comment. Its functions run their arguments as [driver.GroupScript] does. They return
// the version, the number of calls that the library's variable has counted, and the replies.
const libraryText = `#!lua name=library%[1]d
local version, calls = %[2]d, 0
local function run(KEYS, ARGV)` + driver.GroupScript + `
end
local function answer(keys, args)
	calls = calls + 1
	local replies = run(keys, args)
	return replies.err and replies or {version, calls, replies}
end
redis.register_function('write%[1]d', answer)
server.register_function{function_name = 'read%[1]d', callback = answer, flags = {'no-writes'}}
--%[3]s
`

// libraryStart finds the library and the version in a text, also inside a payload.
var libraryStart = regexp.MustCompile(`name=library(\d)\nlocal version, calls = (\d+)`)

// newText returns the next version of a library. Some texts are so long that they travel in pieces.
func (c *client) newText(library int) (text string, versions state) {
	padding := 0
	if c.Conditions.LargeBytes < driver.CheapLargeBytes && !c.SavesSpace() && c.Rand.IntN(8) == 0 {
		padding = c.Conditions.LargeBytes
	}
	versions[library] = len(c.texts) + 1
	text = fmt.Sprintf(libraryText, library, versions[library], strings.Repeat("p", padding))
	c.texts = append(c.texts, source{text, versions})
	return text, versions
}

// versionsIn returns the versions of the libraries in a payload or another text. A library with a changed text has version -1.
func (f *functions) versionsIn(text string) (versions state) {
	for _, match := range libraryStart.FindAllStringSubmatch(text, -1) {
		library, _ := strconv.Atoi(match[1])
		version, _ := strconv.Atoi(match[2])
		if version < 1 || version > len(f.texts) || !strings.Contains(text, f.texts[version-1].text) {
			version = -1
		}
		versions[library%libraries] = version
	}
	return versions
}

func newRequest(command driver.Command, s step, fails string) request {
	s.name, command.ExpectsErrors = command.FullName(), fails != ""
	return request{Command: command, step: s, fails: fails}
}

// newCall returns a call of a library's function that runs some commands.
func newCall(library int, readOnly bool, declared []string, inner ...appends.Step) request {
	arguments := driver.ScriptArguments(declared, appends.CommandsOf(inner)).Words
	command := driver.Write("FCALL", fmt.Sprint("write", library), arguments)
	if readOnly {
		command = driver.Read("FCALL_RO", fmt.Sprint("read", library), arguments)
	}
	r := newRequest(command, step{action: call, library: library}, "ERR Function not found")
	r.inner = inner
	return r
}

// probeKeys is the number of keys that lead calls to all partitions.
const probeKeys = 48

// probeKey has no prefix, so that a rule cannot put all these keys into one partition.
func probeKey(i int) string { return fmt.Sprint(i, ":function") }

// createProbeKeys creates most of these keys. A call that declares a missing key advances its session anyway, which would hide a
// session that ignores the libraries that it has seen.
func createProbeKeys(c *driver.Client) {
	for i := 0; i < probeKeys*3/4 && !c.SavesSpace() && c.Working(); i++ {
		c.Do(driver.Write("SET", probeKey(i), 1))
	}
}

// drawProbe returns a call that only returns its version. It declares up to two keys.
func (c *client) drawProbe(library int) request {
	var declared []string
	for range driver.Pick(c.Rand, []int{0, 1, 1, 2}) {
		declared = append(declared, probeKey(c.Rand.IntN(probeKeys)))
	}
	return newCall(library, c.Rand.IntN(3) > 0, declared)
}

// drawCall returns a probe, or a call that appends to lists or reads them. It declares the first key of all, some or none of its commands.
func (c *client) drawCall() request {
	library := c.Rand.IntN(libraries)
	if c.flushesAll || c.Rand.IntN(3) == 0 {
		return c.drawProbe(library)
	}
	readOnly := c.Rand.IntN(3) == 0
	var inner []appends.Step
	var keys []string
	for range 1 + c.Rand.IntN(3) {
		var next appends.Step
		if readOnly || c.Rand.IntN(3) == 0 {
			next = c.lists.DrawRead(c.Client)
		} else {
			next = c.lists.DrawAppend(c.Client)
		}
		inner, keys = append(inner, next), append(keys, driver.FirstKey(next.Command))
	}
	return newCall(library, readOnly, keys[:c.Rand.IntN(len(keys)+1)], inner...)
}

// drawChange returns a command that may change libraries. Most succeed, so that most calls find their function.
func (c *client) drawChange() request {
	const exists = "already exists"
	library := c.Rand.IntN(libraries)
	switch n := c.Rand.IntN(24); {
	case n == 0:
		return newRequest(driver.Write("FUNCTION", "FLUSH"), step{action: reset}, "")
	case n < 3:
		c.Note(exempt.RepeatedLibraryChange)
		return newRequest(driver.Write("FUNCTION", "DELETE", fmt.Sprint("library", library)), step{action: remove, library: library}, "Library not found")
	case n < 6 && len(c.payloads) > 0:
		payload := driver.Pick(c.Rand, c.payloads)
		restore := func(policy string, a action, fails string) request {
			return newRequest(driver.Write("FUNCTION", "RESTORE", payload.text, policy), step{action: a, versions: payload.versions}, fails)
		}
		return driver.Pick(c.Rand, []request{restore("APPEND", add, exists), restore("REPLACE", replace, ""), restore("FLUSH", reset, "")})
	case n < 9:
		return c.drawInvalidChange(library)
	}
	var loaded source
	if len(c.texts) > 0 && c.Rand.IntN(4) == 0 { // probably the text that the cluster has
		c.Note(exempt.RepeatedLibraryChange)
		loaded = c.texts[len(c.texts)-1]
	} else {
		loaded.text, loaded.versions = c.newText(library)
	}
	if c.Rand.IntN(4) == 0 {
		return newRequest(driver.Write("FUNCTION", "LOAD", loaded.text), step{action: add, versions: loaded.versions}, exists)
	}
	return newRequest(driver.Write("FUNCTION", "LOAD", "REPLACE", loaded.text), step{action: replace, versions: loaded.versions}, "")
}

// maxOversizedBytes is the highest memory limit that the workload tries to exceed with one library.
const maxOversizedBytes = 256 << 10

// drawInvalidChange returns a damaged payload, a library that exceeds the memory limit once it is compiled, or a text that fails after
// it has registered its functions.
func (c *client) drawInvalidChange(library int) request {
	if len(c.payloads) > 0 && c.Rand.IntN(4) == 0 {
		damaged := driver.Pick(c.Rand, c.payloads).text + "!"
		return newRequest(driver.Write("FUNCTION", "RESTORE", damaged, "FLUSH"), step{action: invalid}, "payload")
	}
	if limit := c.Conditions.MemoryBytes + c.Conditions.ExtraMemoryBytes; limit > 0 && limit < maxOversizedBytes && c.Rand.IntN(2) == 0 {
		oversized := fmt.Sprintf(libraryText, library, -1, strings.Repeat("p", limit/2))
		return newRequest(driver.Write("FUNCTION", "LOAD", "REPLACE", oversized), step{action: invalid}, "OOM")
	}
	type flaw struct{ code, fails string }
	f := driver.Pick(c.Rand, []flaw{{")", "Error compiling function"}, {"redis.call('PING')", "Error registering functions"}})
	if c.loops > 0 {
		c.loops--
		f = flaw{"while true do end", "FUNCTION LOAD timeout"}
	}
	text := fmt.Sprintf(libraryText, library, -1, "") + f.code
	return newRequest(driver.Write("FUNCTION", "LOAD", "REPLACE", text), step{action: invalid}, f.fails)
}

// drawInspection returns a command that describes the libraries.
func (c *client) drawInspection() request {
	return driver.Pick(c.Rand, []request{
		newRequest(driver.Read("FUNCTION", "LIST", "WITHCODE"), step{action: list}, ""),
		newRequest(driver.Read("FUNCTION", "DUMP"), step{action: list}, ""),
		newRequest(driver.Read("FUNCTION", "STATS"), step{action: count}, ""),
		newRequest(driver.Read("FUNCTION", "KILL"), step{action: invalid}, "NOTBUSY"),
	})
}

// drawFlush returns a command that removes everything but libraries. SCRIPT FLUSH would run after a transaction, and could fail alone.
func (c *client) drawFlush(w driver.Way) request {
	if w.Atomic() || c.Rand.IntN(2) == 0 {
		return newRequest(driver.Write("FLUSHALL"), step{action: inert}, "")
	}
	return newRequest(driver.Write("SCRIPT", "FLUSH"), step{action: inert}, "")
}
