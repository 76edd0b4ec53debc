// Package drivertest has helpers for testing the workloads and their checks without a cluster.
package drivertest

import (
	"bufio"
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/check"
)

// A CannedCluster answers each command with the reply for its name. It stays silent if there is none, and closes the
// connection if the reply is "close".
type CannedCluster map[string]string

// Nodes implements [driver.Cluster].
func (CannedCluster) Nodes() []driver.Node {
	return []driver.Node{{Address: "node", ReplicaAddress: "replica"}}
}

// Dial implements [driver.Cluster].
func (replies CannedCluster) Dial(context.Context, string) (net.Conn, error) {
	near, far := net.Pipe()
	pending := make(chan string, 100) // a pipe has no buffer of its own
	go func() {
		defer close(pending)
		for in := bufio.NewReader(far); ; {
			v, err := reply.Read(in)
			if err != nil {
				return
			}
			if len(v.Items) > 0 { // Redis ignores an empty array
				pending <- replies[string(v.Items[0].Text)]
			}
		}
	}()
	go func() {
		defer far.Close()
		for text := range pending {
			if text == "close" {
				return
			}
			if text != "" {
				_, _ = io.WriteString(far, strings.ReplaceAll(text+"\n", "\n", "\r\n")) // the client may have left
			}
		}
	}()
	return near, nil
}

// AgainstCanned runs one client against a healed cluster with fixed replies, and returns the first check that fails.
func AgainstCanned(t *testing.T, cluster driver.Cluster, conditions driver.Conditions, f func(*driver.Client)) (failed string) {
	synctest.Test(t, func(t *testing.T) {
		healed := make(chan struct{})
		close(healed)
		config := driver.Config{Cluster: cluster, Workloads: []string{"test"}, Healed: healed, Conditions: conditions}
		run := func(w *driver.Workload) {
			w.Spawn(driver.Options{Protocol: 2, Steady: true}, f)
			w.Join()
		}
		report := driver.Run(t.Context(), config, []driver.Program{{Name: "test", Run: run}})
		if len(report.Violations) > 0 {
			failed = report.Violations[0].Check
		}
	})
	return failed
}

// ParseReply decodes a reply whose lines end with semicolons.
func ParseReply(t *testing.T, lines string) reply.Value {
	t.Helper()
	v, rest, err := reply.Parse([]byte(strings.ReplaceAll(lines, ";", "\r\n")))
	if err != nil || len(rest) > 0 {
		t.Fatalf("%s is not one reply: %v", lines, err)
	}
	return v
}

// ExpectOnly requires violations of exactly one check, or none if the name is empty.
func ExpectOnly(t *testing.T, name string, violations []check.Violation) {
	t.Helper()
	other := func(v check.Violation) bool { return v.Check != name }
	if slices.ContainsFunc(violations, other) || (name != "" && len(violations) == 0) {
		t.Errorf("got the violations %v, want %q", violations, name)
	}
}

// During returns a timing. The arguments began and ended are numbers of milliseconds.
func During(began, ended time.Duration, outcome driver.Outcome) driver.Timing {
	return driver.Timing{Outcome: outcome, Began: began * time.Millisecond, Ended: ended * time.Millisecond}
}
