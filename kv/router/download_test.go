package router

import (
	"bytes"
	"testing"

	"github.com/understudy-kv/understudy/raft/message"
)

func TestDownloadSharesAdjacentPieces(t *testing.T) {
	sender := []byte("aabbcc")
	d := download{Response: message.Response{Body: sender[:0], Length: len(sender)}}
	for at := 0; at < len(sender); at += 2 {
		d.add(sender[at : at+2])
	}
	if !bytes.Equal(d.Body, sender) || &d.Body[0] != &sender[0] {
		t.Errorf("got %q at %p, want %q at %p", d.Body, d.Body, sender, sender)
	}
}

// A piece from the network may be followed by other messages in its buffer.
func TestDownloadLeavesTheBufferOfAPieceUnchanged(t *testing.T) {
	buffer := []byte("aa....")
	d := download{Response: message.Response{Body: buffer[:0], Length: 6}}
	for _, piece := range [][]byte{buffer[:2], []byte("bb"), []byte("cc")} {
		d.add(piece)
	}
	if string(d.Body) != "aabbcc" || string(buffer) != "aa...." {
		t.Errorf("the body is %q, and the buffer is %q", d.Body, buffer)
	}
}
