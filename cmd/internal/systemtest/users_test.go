package systemtest

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/kv/reply"
)

// converse sends commands on a new connection as soon as the node listens, and returns the replies.
func (m *testMachine) converse(commands ...string) (replies string) {
	m.t.Helper()
	m.await("replies", func() bool {
		c, err := net.Dial("tcp", m.redis)
		if err != nil {
			return false
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(time.Minute))
		fmt.Fprintf(c, "%s\r\n", strings.Join(commands, "\r\n"))
		in := bufio.NewReader(c)
		replies = ""
		for range commands {
			encoded, err := reply.ReadEncoded(in)
			if err != nil {
				return false
			}
			replies += string(encoded)
		}
		return true
	})
	return replies
}

// answers sends commands, and checks the first word of each line of their replies. It retries while the node has not
// confirmed its users with the directory group.
func (m *testMachine) answers(want string, commands ...string) {
	m.t.Helper()
	var got []string
	m.await("the users", func() bool {
		got = nil
		replies := m.converse(commands...)
		for line := range strings.Lines(replies) {
			got = append(got, strings.Fields(line)[0])
		}
		return !strings.Contains(replies, "waiting for the directory group")
	})
	if strings.Join(got, " ") != want {
		m.t.Errorf("%q: %q, want %s", commands, got, want)
	}
}

func TestUsersOutliveNodes(t *testing.T) {
	t.Parallel()
	all := growCluster(t, 3)
	first, second, third := all[0], all[1], all[2]
	first.answers("+OK +OK +OK", "ACL SETUSER admin on >top +@all", "ACL SETUSER app on >old +@all ~app:*", "ACL SETUSER default off")
	for _, m := range all {
		m.answers("-NOAUTH +OK +OK -NOPERM", "SET k 1", "AUTH app old", "SET app:k 1", "GET k")
		m.says("anyone who can reach the peer port bypasses them")
	}
	if _, out, _ := understudy(t, "status", "--addr", first.address); !strings.Contains(out, "bypasses them") {
		t.Errorf("status does not warn:\n%s", out)
	}

	for _, c := range [][2]string{{"SUBSCRIBE news", "resetchannels &other"}, {"PSUBSCRIBE n*", "resetchannels &*s"}, {"MONITOR", "-monitor"}} {
		first.answers("+OK +OK", "AUTH admin top", "ACL SETUSER listener on nopass resetchannels &n* +@all")
		listener, err := net.Dial("tcp", second.redis)
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		_ = listener.SetDeadline(time.Now().Add(time.Minute))
		fmt.Fprintf(listener, "AUTH listener x\r\n%s\r\n", c[0])
		in := bufio.NewReader(listener)
		for range 2 {
			if encoded, err := reply.ReadEncoded(in); err != nil || encoded[0] == '-' {
				t.Fatalf("%s: %q, %v", c[0], encoded, err)
			}
		}
		first.answers("+OK +OK", "AUTH admin top", "ACL SETUSER listener -get")
		if list := second.converse("AUTH admin top", "CLIENT LIST"); !strings.Contains(list, "user=listener") {
			t.Errorf("%s was closed without a reason", c[0])
		}
		first.answers("+OK +OK", "AUTH admin top", "ACL SETUSER listener "+c[1])
		if rest, err := io.ReadAll(in); errors.Is(err, os.ErrDeadlineExceeded) || bytes.Contains(rest, []byte("top")) {
			t.Errorf("%s after %s: %q, %v", c[0], c[1], rest, err)
		}
	}

	third.stop()
	second.answers("+OK +OK", "AUTH admin top", "ACL SETUSER app <old >new")
	third.serve()
	third.answers("-WRONGPASS -NOAUTH +OK", "AUTH app old", "SET app:k 2", "AUTH app new")
	fourth := newMachine(t).serve("--join", first.address)
	fourth.says("as node 4")
	fourth.answers("-NOAUTH +OK", "GET k", "AUTH app new")

	c, err := client.New(t.Context(), client.Config{Addresses: []string{first.address}})
	if err != nil {
		t.Fatal(err)
	}
	public := string(c.Map().AppendTo(nil)) + first.output() + second.output() + third.output() + fourth.output()
	c.Close()
	if strings.Contains(public, fmt.Sprintf("%x", sha256.Sum256([]byte("top")))) {
		t.Error("a password hash is in a client's map or in a log")
	}

	for _, m := range []*testMachine{fourth, third, second, first} {
		m.stop()
	}
	if got := first.serve().converse("GET k"); !strings.HasPrefix(got, "-LOADING") {
		t.Errorf("without the directory group: %q", got)
	}
	first.stop()
	report, plan := filepath.Join(t.TempDir(), "report"), filepath.Join(t.TempDir(), "plan")
	for _, args := range [][]string{
		{"inspect", "--data-dir", first.dir, "--out", report}, {"plan", "--out", plan, report}, {"apply", "--data-dir", first.dir, "--accept-loss", plan},
	} {
		if code, _, errs := understudy(t, append([]string{"recover"}, args...)...); code != cli.ExitOK {
			t.Fatal(errs)
		}
	}
	first.serve().answers("-NOAUTH +OK -NOPERM", "GET k", "AUTH app new", "GET k")

	if code, _, errs := understudy(t, "reset-default-user", "--addr", first.address); code != cli.ExitOK {
		t.Fatal(errs)
	}
	first.await("the default user", func() bool { return first.converse("PING") == "+PONG\r\n" })
	first.answers("+OK +OK -NOPERM", "SET k 1", "AUTH app new", "GET k")
}
