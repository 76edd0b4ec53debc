package rdbfile

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
)

func sealed(text string) []byte {
	return binary.LittleEndian.AppendUint64([]byte(text), checksum([]byte(text)))
}

func TestChecksumIsThatOfRedis(t *testing.T) {
	if sum := checksum([]byte("123456789")); sum != 0xe9c6d914c4b8d9ca {
		t.Errorf("got %#x", sum)
	}
}

const soundFile = "REDIS0009\xfa\x01a\x01b\xfe\x03\xfc\x07\x00\x00\x00\x00\x00\x00\x00\x00\x01s\x02hi\x01\x01l\x02\x01x\x01y\xff"

func TestDecode(t *testing.T) {
	want := map[Key]Value{
		{3, "s"}: {Type: "string", ExpiresAt: 7, Words: []string{"hi"}},
		{3, "l"}: {Type: "list", Words: []string{"x", "y"}},
	}
	if got, err := Decode(sealed(soundFile)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for problem, file := range map[string][]byte{
		"checksum":       []byte(soundFile + "12345678"),
		"header":         sealed("REDIS0012\xff"),
		"twice":          sealed("REDIS0009\x00\x01k\x00\x00\x01k\x00\xff"),
		"too early":      sealed("REDIS0009\x01\x01k\x3f"),
		"follow the end": sealed("REDIS0009\xff\xff"),
		"unknown type":   sealed("REDIS0009\x63\x01k\xff"),
	} {
		if _, err := Decode(file); err == nil || !strings.Contains(err.Error(), problem) {
			t.Errorf("got %v, want an error about %q", err, problem)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(soundFile)
	f.Fuzz(func(t *testing.T, text string) {
		if keys, err := Decode(sealed(text)); err == nil && len(keys) > len(text) {
			t.Errorf("%d bytes hold %d keys", len(text), len(keys))
		}
	})
}
