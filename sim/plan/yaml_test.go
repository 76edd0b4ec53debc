package plan_test

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf16"

	"github.com/understudy-kv/understudy/sim/plan"
)

// small is a scenario with one line for each kind of value.
const small = `name: small
duration: 20s
swarm: false
cluster:
  nodes: 3
  partitions: 1..2
  replication: 3
workload:
  clients: 2
  keys: 3
  pause: 20ms
  reads: 0.5
network: {latency: 1ms}
disk: {sync: 500us}
`

// in16 returns a text in UTF-16.
func in16(text string, order binary.AppendByteOrder) (b []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return b
}

func TestTextEncodings(t *testing.T) {
	want, err := plan.ParseScenario("f", []byte(small))
	if err != nil {
		t.Fatal(err)
	}
	micro := strings.Replace(small, "500us", "500µs", 1)
	for name, text := range map[string][]byte{
		"UTF-8 with a mark":            []byte("\ufeff" + small),
		"UTF-16, little end first":     in16(small, binary.LittleEndian),
		"UTF-16, big end first":        in16(small, binary.BigEndian),
		"the same with a mark":         in16("\ufeff"+strings.ReplaceAll(micro, "\n", "\r\n"), binary.LittleEndian),
		"big end first with a mark":    in16("\ufeff"+micro, binary.BigEndian),
		"two characters end a line":    []byte(strings.ReplaceAll(small, "\n", "\r\n")),
		"an old one ends a line":       []byte(strings.ReplaceAll(small, "\n", "\r")),
		"a version of YAML":            []byte("%YAML 1.2\n---\n" + small),
		"a beginning and an end":       []byte("# words\n---\n" + small + "...\n"),
		"nothing behind another end":   []byte(small + "---\n"),
		"the micro sign":               []byte(micro),
		"the Greek letter":             []byte(strings.Replace(small, "500us", "500\u03bcs", 1)),
		"a point in front":             []byte(strings.Replace(small, "0.5", ".5", 1)),
		"an exponent":                  []byte(strings.Replace(small, "0.5", "5e-1", 1)),
		"quotes":                       []byte(strings.Replace(small, "0.5", `"0.5"`, 1)),
		"another spelling of false":    []byte(strings.Replace(small, "false", "False", 1)),
		"tabs where they mean nothing": []byte(strings.Replace(small, "latency:", "\n\tlatency:\t", 1)),
	} {
		if got, err := plan.ParseScenario("f", text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, %+v", name, err, got)
		}
	}
}

func TestAmbiguousYAML(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"reads: 0.5", "reads: 0_1", `f:12: workload.reads must be a number such as 0.5, not "0_1"`},
		{"reads: 0.5", "reads: 01", "f:12: workload.reads must be a number"},
		{"reads: 0.5", "reads: 0x1", "f:12: workload.reads must be a number"},
		{"reads: 0.5", "reads: 0x1p-2", "f:12: workload.reads must be a number"},
		{"reads: 0.5", "reads: 0,5", "f:12: workload.reads must be a number"},
		{"reads: 0.5", "reads: 50%", "f:12: workload.reads must be a number"},
		{"reads: 0.5", "reads: yes", "f:12: workload.reads must be a number"},
		{"network: {latency: 1ms}", "network: {latency: 1ms, loss: 0,5}", "f:13: network.5 is not a field; write numbers with a decimal point, such as 0.5"},
		{"swarm: false", "swarm: no", `f:3: swarm must be true or false, not "no"`},
		{"keys: 3", "keys: 010", `f:10: workload.keys "010" is neither a whole number`},
		{"keys: 3", "keys: 1_0", "f:10: workload.keys"},
		{"keys: 3", "keys: 1e3", "f:10: workload.keys"},
		{"keys: 3", "keys: 1..010", "f:10: workload.keys"},
		{"  keys:", "\tkeys:", "f:10: this line begins with a tab; indent with spaces"},
		{"  keys:", "  \tkeys:", "f:10: this line begins with a tab; indent with spaces"},
		{"duration: 20s", "duration:\u00a020s", "f:2: this line contains a no-break space"},
		{"name: small", "```yaml\nname: small", "f:1: this line is a Markdown code fence"},
		{"name: small", "name: schw\xe4rme", "f:1: invalid UTF-8"},
		{"sync: 500us", "sync: 500\xb5s", "f:14: invalid UTF-8"},
		{"network:", "---\nnetwork:", "f:14: a second YAML document starts here"},
		{"name: small", "name: small\nseed: 7", "f:2: seed is unknown"},
	} {
		text := strings.Replace(small, c.old, c.new, 1)
		if _, err := plan.ParseScenario("f", []byte(text)); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("with %q: %v, want %q", c.new, err, c.want)
		}
	}
	if _, err := plan.ParseScenario("f", append(in16(small, binary.LittleEndian), 'x')); err == nil || !strings.HasPrefix(err.Error(), "f:15: unsupported encoding") {
		t.Error(err)
	}
}

func TestEncodeASCII(t *testing.T) {
	p := plan.Draw(everything(t), 1)
	p.Scenario, p.Disk.Sync = "schwärme \U0001f41d", 500*time.Microsecond
	text := p.Encode()
	for i, b := range text {
		if b > unicode.MaxASCII {
			t.Fatalf("it has %q", text[max(i-20, 0):i+3])
		}
	}
	if read, err := plan.Parse("f", text); err != nil || read.Scenario != p.Scenario || !strings.Contains(string(text), "sync: 500us") {
		t.Errorf("%v, %q\n%s", err, read.Scenario, text)
	}
}
