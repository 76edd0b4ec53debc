package serve

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
)

// TestOutputLost writes more lines than an asyncWriter can queue while its reader is stuck.
func TestOutputLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const line = "a line of a log\n"
		reader, writer := io.Pipe()
		o := newAsyncWriter(writer)
		for range asyncLines + 3 {
			fmt.Fprint(o, line)
			synctest.Wait()
		}
		go func() {
			o.close()
			writer.Close()
		}()
		text, _ := io.ReadAll(reader) // it ends when the writer is closed
		want := strings.Repeat(line, asyncLines) + "understudy: dropped 3 log lines because the output was not being read\n"
		if string(text) != want {
			t.Errorf("%d of %d bytes arrived: …%q", len(text), len(want), text[max(0, len(text)-100):])
		}
	})
}
