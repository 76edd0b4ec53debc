package node

import (
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/understudy-kv/understudy/actors"
)

func TestDiskNoteEncoding(t *testing.T) {
	for text, n := range map[string]diskNote{ // any order: the cases are independent
		"0801" + "10ac02":          {Node: 1, ID: 300},
		"0802" + "1007" + "1801":   {Node: 2, ID: 7, WasNew: true},
		"0801" + "10ac02" + "2001": {Node: 1, ID: 300, Joined: true},
	} {
		if got := hex.EncodeToString(n.appendTo(nil)); got != text {
			t.Errorf("%+v is encoded as %s, not as %s", n, got, text)
		}
		b, _ := hex.DecodeString(text + "fa010474657374") // appends an unknown field, as a later release might
		if got, err := decodeDiskNote(b); err != nil || got != n {
			t.Errorf("%s was decoded to %+v, error %v", text, got, err)
		}
	}
}

func TestLoadDisks(t *testing.T) {
	own := diskNote{Node: 1, ID: 300}
	other := diskNote{Node: 2, ID: 7}
	for name, notes := range map[string][]diskNote{ // any order: the cases are independent
		"it begins with another node":  {other},
		"it begins with having joined": {{Node: 1, ID: 300, Joined: true}},
		"the disk is given another id": {own, {Node: 1, ID: 301}},
		"a member has two disks":       {own, other, {Node: 2, ID: 8}},
		"another disk has joined":      {own, {Node: 1, ID: 301, Joined: true}},
		"another member has joined":    {own, {Node: 2, ID: 7, Joined: true}},
		"a note is about no node":      {own, {ID: 8}},
		"a note is about no disk":      {own, {Node: 3}},
	} {
		if b, err := loadDisks(1, encoded(notes)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: loaded %+v, error %v", name, b, err)
		}
	}
	sound := []diskNote{own, other, {Node: 3, ID: 9, WasNew: true}, {Node: 1, ID: 300, Joined: true}}
	b, err := loadDisks(1, encoded(sound))
	if err != nil || b.own != 300 || !b.joined || len(b.met) != 2 || b.met[3] != (knownDisk{9, true}) {
		t.Errorf("loaded %+v, error %v", b, err)
	}
}

func encoded(notes []diskNote) (records [][]byte) {
	for _, n := range notes {
		records = append(records, n.appendTo(nil))
	}
	return records
}

func FuzzLoadDisks(f *testing.F) {
	f.Add(diskNote{Node: 1, ID: 300}.appendTo(nil), diskNote{Node: 2, ID: 7, WasNew: true}.appendTo(nil))
	f.Add([]byte{8}, []byte{})
	f.Fuzz(func(t *testing.T, first, second []byte) {
		b, err := loadDisks(1, [][]byte{first, second})
		if err == nil && (b.own == 0 || b.met[actors.NodeID(1)] != knownDisk{}) {
			t.Errorf("loaded %+v", b)
		}
	})
}

func TestSalvageDisks(t *testing.T) {
	own, joined := diskNote{Node: 1, ID: 300}, diskNote{Node: 1, ID: 300, Joined: true}
	other := diskNote{Node: 2, ID: 7}
	for name, notes := range map[string][]diskNote{ // any order: the cases are independent
		"nothing is left":           {},
		"its own id is not left":    {other},
		"two ids of its own":        {own, {Node: 1, ID: 301, Joined: true}},
		"a member has two disks":    {own, other, {Node: 2, ID: 8}},
		"another member has joined": {own, {Node: 2, ID: 7, Joined: true}},
		"a note is about no node":   {own, {ID: 8}},
		"its own id is told twice":  {own, own, {Node: 1, ID: 301}},
	} {
		if b, err := salvageDisks(1, encoded(notes)); err == nil {
			t.Errorf("%s: salvaged %+v", name, b)
		}
	}
	for name, notes := range map[string][]diskNote{ // any order: the cases are independent
		"its first note is lost":      {other, joined},
		"it has not joined":           {own, other},
		"everything can be read":      {own, other, joined},
		"it has forgotten all others": {joined},
	} {
		b, err := salvageDisks(1, encoded(notes))
		if err != nil || b.own != 300 || !b.incomplete || b.joined != slices.Contains(notes, joined) {
			t.Errorf("%s: salvaged %+v, error %v", name, b, err)
		}
	}
}

func TestRunsEncoding(t *testing.T) {
	record := []nodeRuns{{1, []runID{300, 7}, nil}, {2, []runID{5}, nil}}
	const text = "0a07" + "0801" + "1203" + "ac0207" + "0a05" + "0802" + "1201" + "05"
	if got := hex.EncodeToString(encodeRuns(record)); got != text {
		t.Errorf("%v is encoded as %s, not as %s", record, got, text)
	}
	b, _ := hex.DecodeString(text + "fa010474657374") // appends an unknown field, as a later release might
	if got, err := decodeRuns(b); err != nil || !reflect.DeepEqual(got, record) {
		t.Errorf("%s was decoded to %v, error %v", text, got, err)
	}
	for _, bad := range []string{"", "0a00", "0a020801", "0a031201" + "05", "0a050801" + "1201" + "00", "0a07"} {
		b, _ := hex.DecodeString(bad)
		if got, err := decodeRuns(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("%q was decoded to %v, error %v", bad, got, err)
		}
	}
}

func FuzzDecodeRuns(f *testing.F) {
	f.Add(encodeRuns([]nodeRuns{{1, []runID{300, 7}, []uint64{4, 0}}, {2, []runID{5}, nil}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		record, err := decodeRuns(b)
		if err != nil {
			return
		}
		if again, err := decodeRuns(encodeRuns(record)); err != nil || !reflect.DeepEqual(again, record) {
			t.Errorf("%v became %v, error %v", record, again, err)
		}
	})
}
