package store

import "testing"

type fullPartitions struct{}

func (fullPartitions) Run(int, *Op, Need) Result { return Result{Code: DiskFull} }

func TestRefusalBecomesFinalWithinARound(t *testing.T) {
	var script Translation
	script.TranslateScript(NewScript([]byte("redis.call('SET', 'a', 1) redis.call('SET', 'b', 1)")), [][]byte{[]byte("0")}, false, false)
	c := Command{Ops: script.Ops, Scripts: ScriptTexts(script.Ops, true)}
	p := NewProgram(2, fullPartitions{}, func(int) {})
	for round := range 2 {
		for attempt := 1; attempt <= attemptsForRefusals; attempt++ {
			p.BeginAttempt(1, attempt == 1)
			p.BeginCall(&c, 1)
			outcome := p.RunPart(c.Ops)
			p.EndCall(len(c.Ops), false)
			if outcome.Undone != (attempt == attemptsForRefusals) {
				t.Errorf("round %d, attempt %d: %+v", round, attempt, outcome)
			}
		}
	}
}

// fragilePartitions panic at the key b.
type fragilePartitions struct{}

func (fragilePartitions) Run(_ int, o *Op, _ Need) Result {
	if string(o.Key) == "b" {
		panic("planted")
	}
	return Guess(o)
}

func TestAPanicInAProgramFailsOnlyItsCall(t *testing.T) {
	p := NewProgram(2, fragilePartitions{}, nil)
	p.BeginAttempt(1, true)
	for _, key := range []string{"b", "c"} {
		c := Command{Ops: []Op{{Kind: Put, Key: []byte("a")}, {Kind: Put, Key: []byte(key)}}}
		p.BeginCall(&c, 1)
		outcome := p.RunPart(c.Ops)
		reply, err := DecodeReply(p.EndCall(len(c.Ops), true))
		fails := key == "b"
		if err != nil || outcome.Undone != fails || (reply.Results[0].Code == Internal) != fails || (p.Bug() != nil) != fails {
			t.Errorf("%s: %+v, %+v, %v", key, outcome, reply, err)
		}
	}
}
