package rdb

import (
	"bytes"
	"slices"
	"testing"
)

// FuzzFunctionsPayload adds a valid footer, because random bytes would not pass the checksum.
func FuzzFunctionsPayload(f *testing.F) {
	const maxBytes = 1 << 10
	valid := FunctionsPayload([][]byte{[]byte("#!lua name=a\n"), {}})
	f.Add(valid[:len(valid)-footerBytes])
	f.Add([]byte{opFunction, stringLZF, 2, length32, 0x10, 0, 0, 0, 0, 'x'})
	f.Fuzz(func(t *testing.T, body []byte) {
		e := encoder{buf: bytes.Clone(body), version: functionsVersion}
		texts, err := ReadFunctionsPayload(e.finishPayload(0), maxBytes)
		if err != nil {
			return
		}
		again, err := ReadFunctionsPayload(FunctionsPayload(texts), maxBytes)
		if err != nil || !slices.EqualFunc(again, texts, bytes.Equal) || len(slices.Concat(texts...)) > maxBytes {
			t.Errorf("%q became %q, %v", texts, again, err)
		}
	})
}
