package systemtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

// buildWithBugs builds a binary whose stores panic after they have stored the value "boom". They store a
// wrong value in place of any argument of their process. A dry run does not panic, because a round of plain writes has one only
// while disk space is short.
func buildWithBugs(t *testing.T) string {
	t.Helper()
	const function = "func (s *Store) put(o *Op, old *table.Record) Result {\n"
	const bug = `defer func() { if string(o.Value) == "boom" && !s.dry { panic("planted") } }()
		for _, arg := range os.Args { if string(o.Value) == arg { wrong := *o; wrong.Value, o = []byte("wrong"), &wrong } }` + "\n"
	original, _ := filepath.Abs("../../../kv/store/operation.go")
	source, err := os.ReadFile(original)
	if err != nil || !strings.Contains(string(source), function) {
		t.Fatalf("%s lacks %q: %v", original, function, err)
	}
	dir := t.TempDir()
	planted, overlay, program := filepath.Join(dir, "planted.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "understudy")
	replacements, _ := json.Marshal(map[string]any{"Replace": map[string]string{original: planted}})
	buggy := strings.NewReplacer(function, function+bug, "import (", `import ("os";`).Replace(string(source))
	for file, text := range map[string]string{planted: buggy, overlay: string(replacements)} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command(installedProgram(t, "go"), "build", "-overlay", overlay, "-o", program, "./testdata/server").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return program
}

// A buggyCluster has three nodes and four partitions. The keys k2, k3, k0 and k1 are in the partitions 0, 1, 2 and 3.
type buggyCluster struct {
	*localCluster
	t *testing.T
}

func startBuggyCluster(t *testing.T, program string, flags ...string) buggyCluster {
	t.Parallel()
	c := buggyCluster{&localCluster{Program: program, Data: t.TempDir(), HTTPPorts: true, Flags: append(flags, "--partitions", "4")}, t}
	if err := c.Begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Stop)
	c.expect("MSET k0 old k1 old k2 old k3 old", "OK")
	return c
}

func (c buggyCluster) ask(node int, command string) (string, error) {
	conn := redis.NewClient(&redis.Options{Addr: c.Redis[node], MaxRetries: -1, ReadTimeout: time.Minute})
	defer conn.Close()
	var args []any
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	return conn.Do(c.t.Context(), args...).Text()
}

// expect repeats a command at each node until it succeeds, and checks the reply.
func (c buggyCluster) expect(command, want string) {
	c.t.Helper()
	for node := range c.Redis {
		eventuallyNil(c.t, func() error {
			got, err := c.ask(node, command)
			if err == nil && got != want {
				c.t.Fatalf("%s: got %q, want %q", command, got, want)
			}
			return err
		})
	}
}

func (c buggyCluster) restart(nodes ...int) {
	for _, node := range nodes {
		c.End(node, syscall.SIGTERM)
		if err := c.Start(node); err != nil {
			c.t.Fatal(err)
		}
	}
}

// awaitHealth waits until the nodes at these addresses pass a health check.
func (c buggyCluster) awaitHealth(path string, addresses ...string) {
	c.t.Helper()
	for _, address := range addresses {
		eventually(c.t, address+path+" succeeds", func() bool {
			response, err := http.Get("http://" + address + path)
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		})
	}
}

// awaitStop waits until status reports a panic on most replicas of a partition, and returns the index of the entry.
func (c buggyCluster) awaitStop(partition int) (entry string) {
	c.t.Helper()
	pattern := regexp.MustCompile(`panicked while applying entry (\d+)`)
	waitUntil(c.t, c.localCluster, "the partition has stopped", func(s clusterStatus) bool {
		stopped := 0
		for _, r := range s.Partitions[partition].Replicas {
			if match := pattern.FindStringSubmatch(r.Stopped); match != nil {
				stopped, entry = stopped+1, match[1]
			}
		}
		return stopped >= 2
	})
	return entry
}

// runProgram runs a binary, and checks its exit code and that its output contains want.
func runProgram(t *testing.T, program string, code int, want string, args ...string) string {
	t.Helper()
	cmd := exec.Command(program, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
		t.Fatalf("%q: %v, want exit code %d and %q:\n%s", args, err, code, want, out)
	}
	return string(out)
}

// recoverAll takes the cluster through a recovery whose plan must contain a text.
func (c buggyCluster) recoverAll(want string) {
	c.t.Helper()
	c.Stop()
	plan := filepath.Join(c.Data, "plan.json")
	args := []string{"recover", "plan", "--out", plan}
	for node := range c.Redis {
		report := c.Dir(node) + ".json"
		runProgram(c.t, c.Program, cli.ExitOK, "intact", "recover", "inspect", "--data-dir", c.Dir(node), "--out", report)
		args = append(args, report)
	}
	runProgram(c.t, c.Program, cli.ExitOK, want, args...)
	for node := range c.Redis {
		runProgram(c.t, c.Program, cli.ExitUsage, "add --accept-loss", "recover", "apply", plan, "--data-dir", c.Dir(node))
		runProgram(c.t, c.Program, cli.ExitOK, "new cluster", "recover", "apply", plan, "--data-dir", c.Dir(node), "--accept-loss")
	}
	c.restart(0, 1, 2)
}

func TestBugsInTheStore(t *testing.T) {
	skipIfShort(t)
	program := buildWithBugs(t)

	t.Run("a comparison finds a wrong value", func(t *testing.T) { testWrongValue(t, program) })
	t.Run("a partition refuses commands while no majority decides", func(t *testing.T) { testUndecidedDifference(t, program) })
	t.Run("an operator trusts the only sound replica", func(t *testing.T) { testCopiedWrongValue(t, program) })

	t.Run("recover cuts the log of partition 0", func(t *testing.T) {
		c := startBuggyCluster(t, program)
		c.expect("GET k3", "old") // the round has released this key
		if _, err := c.ask(0, "SET k2 boom"); err == nil {
			t.Fatal("the write was acknowledged")
		}
		entry := c.awaitStop(0)
		c.expect("SET k3 during", "OK")
		c.Stop()
		c.restart(0, 1, 2)
		c.expect("GET k3", "during")
		if again := c.awaitStop(0); again != entry {
			t.Errorf("status named entry %s, and after a restart entry %s", entry, again)
		}
		c.awaitHealth("/servez", c.HTTP...)
		c.awaitHealth("/livez", c.HTTP...)

		c.recoverAll(fmt.Sprintf("partition 0: the log is CUT before entry %s,", entry))
		c.expect("GET k2", "old")
		c.expect("GET k3", "during")
		c.expect("MSET k2 new k3 new", "OK")
		c.awaitHealth("/readyz", c.HTTP...)
	})

	t.Run("recover drops a share of a committed round", func(t *testing.T) {
		c := startBuggyCluster(t, program)
		if _, err := c.ask(0, "MSET k0 boom k1 round k3 boom"); err != nil {
			t.Fatal(err)
		}
		c.awaitStop(1)
		c.awaitStop(2)
		c.expect("MSET k2 during {k1}other during", "OK")

		c.recoverAll("partition 2: its share of the last round")
		for key, want := range map[string]string{"k0": "old", "k1": "round", "k2": "during", "k3": "old"} {
			c.expect("GET "+key, want)
		}
		c.expect("MSET k0 new k3 new", "OK")
	})

	t.Run("a corrected binary needs no recovery", func(t *testing.T) {
		c := startBuggyCluster(t, program)
		archive, file := filepath.Join(c.Data, "archive"), filepath.Join(c.Data, "restored.rdb")
		follower := exec.CommandContext(t.Context(), program, "archive", "follow", archive, "--addr", c.PeerAddress(0))
		if err := follower.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { follower.Wait() })
		archiveHas := func(pattern string) bool {
			_, out, _ := understudy(t, "archive", "restore", archive, file, "--at", "latest", "--match", pattern)
			return strings.Contains(out, "saved 1 key")
		}
		eventually(t, "the archive has a base", func() bool { return archiveHas("k0") })
		if _, err := c.ask(0, "MSET k0 boom k1 round"); err != nil {
			t.Fatal(err)
		}
		entry := c.awaitStop(2)

		c.Program = os.Args[0]
		for node := range c.Redis {
			c.restart(node)
			c.awaitHealth("/servez", c.HTTP[node])
			c.expect("GET k1", "round")
		}
		c.expect("GET k0", "boom")
		c.awaitHealth("/readyz", c.HTTP...)

		// The archive now has an entry that the first binary cannot replay.
		c.expect("SET later yes", "OK")
		eventually(t, "the archive has caught up", func() bool { return archiveHas("later") })
		const failure = "partition 2: a bug caused a panic at log entry "
		runProgram(t, program, cli.ExitFailure, failure, "archive", "verify", archive)
		out := runProgram(t, program, cli.ExitFailure, failure+entry, "archive", "restore", archive, file, "--at", "latest")
		position := regexp.MustCompile(`up to position (\d+)`).FindStringSubmatch(out)[1]
		runProgram(t, program, cli.ExitOK, "saved 4 keys", "archive", "restore", archive, file, "--at", position, "--match", "k?")
	})
}
