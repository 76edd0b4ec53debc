package plan

import (
	"reflect"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim"
)

const plannedScenario = `
name: restarts
duration: 40s
planned: true
cluster: {nodes: 3, partitions: 1, replication: 3}
workload: {clients: 1, keys: 1, pause: 1s}
network: {latency: 1ms}
disk: {sync: 1ms}
faults:
  - {kind: stop, target: master, every: 1s, for: 1s}
`

func TestPlannedWorkDoesNotOverlap(t *testing.T) {
	s, err := ParseScenario("restarts.yaml", []byte(plannedScenario))
	if err != nil {
		t.Fatal(err)
	}
	for seed := range sim.Seed(10) {
		p := Draw(s, seed)
		if len(p.Strikes) < 2 {
			t.Errorf("seed %d has only the strikes %v", seed, p.Strikes)
		}
		var previous Strike
		for _, strike := range p.Strikes {
			if strike.At <= previous.At+previous.For || strike.Grace < strike.For || !strike.Target.Master {
				t.Errorf("seed %d: %+v follows %+v", seed, strike, previous)
			}
			previous = strike
		}
		saved, err := Parse("plan.yaml", p.Encode())
		if err != nil || !saved.Planned || !reflect.DeepEqual(saved.Strikes, p.Strikes) {
			t.Errorf("seed %d: the saved plan is %+v: %v", seed, saved, err)
		}
	}
}

func TestCrashIsNotPlannedWork(t *testing.T) {
	_, err := ParseScenario("restarts.yaml", []byte(strings.Replace(plannedScenario, "stop", "crash", 1)))
	if err == nil || !strings.Contains(err.Error(), "crash is not planned work") {
		t.Error(err)
	}
}
