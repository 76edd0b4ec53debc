package kv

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
