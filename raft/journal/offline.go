package journal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/understudy-kv/understudy/actors"
)

// A LogReader reads the logs of a stopped node.
type LogReader interface {
	Logs() []string
	ReadLog(name string) actors.LogOpened
}

// Read returns what a journal would recover from the logs: steps 1 to 5 of a [recovery].
func Read(disk LogReader) (Recovered, error) {
	j := New(Config{})
	r := j.recovery
	for _, g := range generations(disk.Logs()) {
		log := disk.ReadLog(g.log)
		scan := j.newScan(g.number)
		content, replay, err := logContent{g, log.Records}, &scan.replay, log.Err
		if err == nil {
			err = scan.finish(log.Records, len(r.opened) == 0)
		}
		switch {
		case errors.Is(log.Err, actors.ErrCorrupt):
			r.damage = err
		case err != nil:
			return Recovered{}, fmt.Errorf("log %s: %w", g.log, err)
		case replay.complete && r.damage == nil:
			return Recovered{States: replay.States(), Damaged: replay.lossy}, nil
		}
		r.opened = append(r.opened, content)
		if replay.complete {
			break
		}
	}
	// Without a complete and intact generation, anything may be missing.
	var replay Replay
	for _, content := range slices.Backward(r.opened) {
		for _, record := range content.records {
			if err := replay.salvage(record); err != nil {
				return Recovered{}, fmt.Errorf("log %s: %w", content.log, err)
			}
		}
	}
	return Recovered{States: replay.States(), Damaged: true, NewlyDamaged: r.damage != nil}, nil
}

// FirstLog returns the name and the records of a new journal that holds these appends, one for each
// group.
func FirstLog(appends []Append) (name string, records [][]byte) {
	b := batcher{limit: MaxBatchBytes, records: [][]byte{appendHeader(nil, 1, false)}}
	for _, a := range appends {
		b.add(Change{Append: a, before: new(group).termBefore(a.Save)})
	}
	return newGeneration(1).log, b.finish()
}
