package store

import (
	"bytes"

	"github.com/understudy-kv/understudy/kv/internal/data/mix"
	"github.com/understudy-kv/understudy/kv/internal/scripting/lua"
	"github.com/understudy-kv/understudy/kv/internal/scripting/scriptcache"
)

// An operation names its script by a hash, and the store keeps the texts. If a text is missing, the store answers
// [MissingScript] before it runs any operation of that caller, and the session remembers that like any other reply.
// The caller then sends the text along, under a new serial.

// How much of each kind of script a store keeps. All but the last are part of the format of the log.
const (
	loadedScriptBytes      = 16 << 20
	attachedScriptBytes    = 4 << 20
	minAttachedScriptBytes = 256 << 10
	// attachedScriptShare is the part of a command's full allowance that the attached scripts of all partitions may take.
	attachedScriptShare = 8
	// compiledScriptFactor is how many times the limit for attached scripts the compiled programs may take.
	compiledScriptFactor = 2
)

// scriptState is what a store keeps for scripts. The jobs that read the store share it.
type scriptState struct {
	// loaded holds the texts of [LoadScript], and attached holds the texts of [Command.Scripts]. They are separate so
	// that a program which generates scripts cannot evict the loaded ones. Reads change neither.
	loaded, attached scriptcache.Cache[[]byte]
	// lastTime is the last result of TIME, in microseconds.
	lastTime int64

	// compiled is not replicated, so no result may depend on it.
	compiled scriptcache.Cache[compiledScript]
}

type compiledScript struct {
	edition lua.Edition
	program *lua.Script
	err     error
}

func (st *scriptState) digest(h uint64) uint64 {
	for _, texts := range []*scriptcache.Cache[[]byte]{&st.loaded, &st.attached} {
		for _, text := range texts.All() {
			h = mix.Bytes(h, text)
		}
		h = mix.Word(h, uint64(texts.Len()))
	}
	return mix.Word(h, uint64(st.lastTime))
}

// A commandScripts is what the scripts of the current command share.
type commandScripts struct {
	active  bool              // the command runs a script
	hashes  []string          // the hashes of Command.Scripts
	texts   map[string][]byte // the same scripts by hash
	written int               // see maxScriptWriteBytes
	inRound int               // see maxScriptRoundBytes
	shared  bool              // the command has Parts
}

// beginScripts prepares for the scripts of a command. It computes the hashes itself, so that no client can make a
// hash stand for another text.
func (s *Store) beginScripts(c *Command) {
	s.running = (commandScripts{active: true, shared: len(c.Parts) > 0})
	if len(c.Scripts) > 0 {
		s.running.texts = make(map[string][]byte, len(c.Scripts))
	}
	for _, text := range c.Scripts {
		s.copied(len(text))
		hash := lua.Hash(text)
		s.running.hashes, s.running.texts[hash] = append(s.running.hashes, hash), text
	}
}

// endScripts keeps the texts of a logged command. Nothing is evicted earlier, because the command may need it.
func (s *Store) endScripts() {
	for _, hash := range s.running.hashes {
		if text := s.running.texts[hash]; !s.reading.active && !s.exceedsCeiling(len(text)) {
			s.scripts.attached.Add(hash, bytes.Clone(text), len(text))
		}
	}
	s.running = commandScripts{}
	if s.reading.active {
		s.scripts.compiled.Trim(compiledScriptFactor * s.attachedScriptLimit(s.readAllowance))
		return
	}
	limit := s.attachedScriptLimit(s.command.allowance)
	s.scripts.attached.Trim(limit)
	s.scripts.compiled.Trim(compiledScriptFactor * limit)
}

// attachedScriptLimit returns how much of the attached scripts this partition keeps after a command with an allowance.
func (s *Store) attachedScriptLimit(a allowance) int {
	limit := s.scale.Bytes(attachedScriptBytes)
	if a.full == 0 || s.level < AvailabilityLevel {
		return limit
	}
	share := a.full / attachedScriptShare / s.place.current().Span()
	return min(limit, max(share, s.scale.Bytes(minAttachedScriptBytes)))
}

// scriptText returns the text that has a hash.
func (s *Store) scriptText(hash []byte) (text []byte, found bool) {
	if text, found = s.running.texts[string(hash)]; found {
		return text, true
	}
	if text, found = s.scripts.loaded.Peek(hash); found {
		return text, true
	}
	return s.scripts.attached.Peek(hash)
}

// lacksScript reports whether one of the operations needs a text that is not available. A logged command also
// postpones the eviction of its texts.
func (s *Store) lacksScript(ops []Op) bool {
	for i := range ops {
		if !ops[i].IsScript() || ops[i].IsFunction() {
			continue
		}
		s.pace(1)
		if _, found := s.scriptText(ops[i].ScriptHash()); !found {
			return true
		}
		if !s.reading.active {
			s.scripts.loaded.Use(ops[i].ScriptHash())
			s.scripts.attached.Use(ops[i].ScriptHash())
		}
	}
	return false
}

// compile returns the program of a script whose text is available. The work counts as effort, but not against a
// budget, because another replica may have the program already.
func (s *Store) compile(hash []byte) (*lua.Script, error) {
	c, found := s.scripts.compiled.Use(hash)
	edition := scriptEdition(s.level)
	if found && c.edition == edition {
		return c.program, c.err
	}
	text, _ := s.scriptText(hash)
	program, err := lua.Compile(text, edition, s.pacer)
	s.steps += uint64(lua.CompileSteps(len(text)))
	s.scripts.compiled.Remove(hash)
	size := len(text)
	if err == nil {
		size += program.Bytes()
	}
	s.scripts.compiled.Add(string(hash), compiledScript{edition, program, err}, size)
	return program, err
}

// scriptEdition returns the limits of scripts at a feature level.
func scriptEdition(level uint64) lua.Edition {
	if level < CorrectionLevel {
		return lua.FirstEdition
	}
	if level < StandaloneLevel {
		return lua.SecondEdition
	}
	if level < FidelityLevel {
		return lua.ThirdEdition
	}
	if level < LimitsLevel {
		return lua.FourthEdition
	}
	return lua.FifthEdition
}

// growthOfLoad returns about how many bytes a [LoadScript] of a text adds.
func (s *Store) growthOfLoad(text []byte) int {
	if _, found := s.scripts.loaded.Peek([]byte(lua.Hash(text))); found {
		return 0
	}
	return max(len(text), 1)
}

// manageScripts runs a [LoadScript], [FindScript] or [FlushScripts].
func (s *Store) manageScripts(o *Op) Result {
	st := s.scripts
	switch o.Kind {
	case LoadScript:
		st.loaded.Add(lua.Hash(o.Value), bytes.Clone(o.Value), len(o.Value))
		st.loaded.Trim(loadedScriptBytes)
	case FlushScripts:
		st.loaded.Trim(0)
		st.attached.Trim(0)
		st.compiled.Trim(0)
	case FindScript:
		text, found := s.scriptText(o.ScriptHash())
		if !found {
			return Result{Code: Absent}
		}
		if len(text) > s.env.ReplyBytes {
			return Result{Code: TooLarge}
		}
		return Result{Code: OK, Value: text}
	}
	return Result{Code: OK}
}
