package simtest_test

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/importer"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/simtest"
)

func TestSyncSendsABackup(t *testing.T) {
	simtest.Run(t, simtest.Config{Scenario: "calm", Seeds: 1}, func(t *testing.T, c *simtest.Cluster) {
		conn, err := c.Dial(t.Context(), "tcp", c.Address())
		for err != nil { // the nodes are starting
			conn, err = c.Dial(t.Context(), "tcp", c.Address())
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, "MSET a apple b banana c cherry\r\nREPLCONF rdb-only 1\r\nSYNC\r\n"); err != nil {
			t.Fatal(err)
		}
		in := bufio.NewReader(conn)
		for range 2 {
			if v, err := reply.Read(in); err != nil || v.IsError() {
				t.Fatalf("got %q, %v", v.Text, err)
			}
		}
		rest, err := io.ReadAll(in)
		if err != nil {
			t.Fatal(err)
		}
		_, file, _ := strings.Cut(string(rest), "\r\n")
		f, err := importer.OpenFile(t.Context(), "backup", strings.NewReader(file))
		if err != nil {
			t.Fatal(err)
		}
		report, err := importer.New(importer.Options{}).File(t.Context(), f)
		if err != nil || report.Keys != 3 {
			t.Errorf("the backup has %d keys instead of 3: %v", report.Keys, err)
		}
	})
}
