package recovery

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/understudy-kv/understudy/ring"
)

// Reports and plans are copied between machines as JSON. Their first field holds one of these format names.
const (
	reportFormat = "understudy recovery report 1"
	planFormat   = "understudy recovery plan 1"
)

// maxFileBytes exceeds the size of the largest cluster's report or plan.
const maxFileBytes = 64 << 20

// ReadReport decodes the JSON of a [Report].
func ReadReport(in io.Reader) (r Report, err error) {
	err = decode(in, reportFormat, &r)
	return r, err
}

// ReadPlan decodes the JSON of a [Plan]. It rejects a plan that was edited, because survivors that apply different
// plans with the same cluster ID would have different states at the same log index.
func ReadPlan(in io.Reader) (p Plan, err error) {
	if err = decode(in, planFormat, &p); err == nil && p.NewCluster != p.id() {
		err = errors.New("the plan has been modified: create it again from the reports")
	}
	return p, err
}

func decode(in io.Reader, format string, to any) error {
	text, err := io.ReadAll(io.LimitReader(in, maxFileBytes))
	if err != nil {
		return err
	}
	var head struct{ Format string }
	if err := json.Unmarshal(text, &head); err != nil {
		return fmt.Errorf("expected JSON written by --out or --json: %w", err)
	}
	if head.Format != format {
		return fmt.Errorf("the format is %.60q, expected %q", head.Format, format)
	}
	return json.Unmarshal(text, to)
}

// digest returns a nonzero hash of the JSON encoding of v.
func digest(v any) ID {
	text, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("recovery: a %T has no JSON: %v", v, err))
	}
	sum := sha256.Sum256(text)
	return ID(max(binary.BigEndian.Uint64(sum[:]), 1))
}

// An ID is a random number or a hash. JSON encodes it as a hexadecimal string, because many JSON tools round 64-bit
// numbers.
type ID uint64

// String prints id as identity files do.
func (id ID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// MarshalText implements [encoding.TextMarshaler].
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (id *ID) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	*id = ID(n)
	return err
}

// A Map is a cluster map whose JSON is its wire encoding in base64.
type Map struct{ ring.Map }

// MarshalText implements [encoding.TextMarshaler].
func (m Map) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, m.AppendTo(nil)), nil
}

// UnmarshalText implements [encoding.TextUnmarshaler].
func (m *Map) UnmarshalText(text []byte) error {
	b, err := base64.StdEncoding.AppendDecode(nil, text)
	if err == nil {
		m.Map, err = ring.DecodeMap(b)
	}
	return err
}
