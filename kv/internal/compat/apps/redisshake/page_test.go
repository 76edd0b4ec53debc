package redisshake_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/understudy-kv/understudy/kv/internal/servertest"
)

const root = "../../../../.."

// The page's shell blocks, in their order.
const (
	startCopy = iota
	awaitScan
	switchOver
	verify
	steps
)

// A move is a cluster, a Redis, and a directory in which the page's commands run.
type move struct {
	t              *testing.T
	nodes          []servertest.Node
	used           servertest.Node // the node that RedisShake and the clients use
	leader         servertest.Node // the leader of partition 0, which is another node
	source, target *servertest.Conn
	dir, redisDir  string
	env            []string
	blocks         []string
	stopWriters    func() // called when a command asks for it, and then waits for Enter
}

func newMove(t *testing.T, redisProgram, partitions string) *move {
	if *shake == "" || redisProgram == "" {
		t.Fatal("name the programs: make redisshake SHAKE=/path/to/redis-shake REDIS8=/path/to/redis-server")
	}
	m := &move{t: t, dir: t.TempDir(), redisDir: t.TempDir(), stopWriters: func() {}}
	m.nodes = servertest.StartCluster(t, servertest.ClusterConfig{
		Program: *program, StandalonePorts: true, Flags: []string{"--partitions", partitions},
	})
	table := do(t, servertest.Dial(t, m.nodes[0].Address), "CLUSTER", "NODES")
	for _, n := range m.nodes {
		if regexp.MustCompile(n.Address + "@.* connected 0-").MatchString(table) {
			m.leader = n
		} else {
			m.used = n
		}
	}
	if m.leader.Process == nil {
		t.Fatalf("no node leads slot 0:\n%s", table)
	}
	redis, _ := servertest.StartRedis(t, servertest.RedisConfig{Program: redisProgram, Dir: m.redisDir, Port: servertest.FreePort(t)})
	m.source, m.target = servertest.Dial(t, m.used.Standalone), servertest.Dial(t, redis)

	bin := t.TempDir()
	for name, path := range map[string]string{"understudy": *program, "redis-shake": *shake, "redis-server": redisProgram} {
		found, err := exec.LookPath(path)
		check(t, err)
		found, err = filepath.Abs(found)
		check(t, err)
		check(t, os.Symlink(found, filepath.Join(bin, name)))
	}
	m.env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	check(t, os.CopyFS(m.dir, os.DirFS(root+"/docs/examples/back-to-redis")))
	m.readPage(strings.NewReplacer("10.0.0.1:6379", m.used.Standalone, "10.0.0.1:7100", m.used.Peer, "10.0.0.9:6379", redis))
	return m
}

// readPage saves the page's configuration and keeps its shell blocks, with the addresses of this test's servers.
func (m *move) readPage(addresses *strings.Replacer) {
	page, err := os.ReadFile(root + "/docs/operate/back-to-redis.md")
	check(m.t, err)
	for _, block := range regexp.MustCompile("(?s)```(sh|toml)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		text := addresses.Replace(block[2])
		switch {
		case strings.Contains(text, "10.0.0."):
			m.t.Fatalf("the page has an address that the test does not replace:\n%s", text)
		case block[1] == "toml":
			check(m.t, os.WriteFile(filepath.Join(m.dir, "shake.toml"), []byte(text), 0o600))
		default:
			m.blocks = append(m.blocks, text)
		}
	}
	if len(m.blocks) != steps {
		m.t.Fatalf("the page has %d shell blocks, want %d", len(m.blocks), steps)
	}
}

// shell runs commands, and returns their output and exit code. What they leave running is killed when the test ends.
func (m *move) shell(commands string) (string, int) {
	ctx, cancel := context.WithTimeout(m.t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-e", "-c", commands)
	cmd.Dir, cmd.Env = m.dir, m.env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	keyboard, err := cmd.StdinPipe()
	check(m.t, err)
	screen, err := cmd.StdoutPipe()
	check(m.t, err)
	cmd.Stderr = cmd.Stdout
	check(m.t, cmd.Start())
	m.t.Cleanup(func() { _ = cmd.Cancel() })

	var output strings.Builder
	for lines := bufio.NewScanner(screen); lines.Scan(); {
		output.WriteString(lines.Text() + "\n")
		if strings.Contains(lines.Text(), "press Enter") {
			m.stopWriters()
			_, err := io.WriteString(keyboard, "\n")
			check(m.t, err)
		}
	}
	err = cmd.Wait()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		check(m.t, err)
	}
	return output.String(), cmd.ProcessState.ExitCode()
}

// expect runs a step, and checks its exit code and parts of its output.
func (m *move) expect(step, code int, parts ...string) string {
	m.t.Helper()
	output, got := m.shell(m.blocks[step])
	if got != code {
		m.t.Fatalf("%sexited with %d, want %d:\n%.3000s\nRedisShake:\n%.3000s", m.blocks[step], got, code, output, m.shakeOutput())
	}
	for _, part := range parts {
		if !strings.Contains(output, part) {
			m.t.Errorf("the output lacks %q:\n%.3000s", part, output)
		}
	}
	return output
}

func (m *move) shakeOutput() string {
	output, _ := os.ReadFile(filepath.Join(m.dir, "shake.out")) // absent before the start
	return string(output)
}

// fetchSnapshot waits for Redis's BGSAVE, and puts its file where the page wants it.
func (m *move) fetchSnapshot() {
	servertest.Await(m.t, "BGSAVE", func() bool {
		return strings.Contains(do(m.t, m.target, "INFO", "persistence"), "rdb_bgsave_in_progress:0")
	})
	check(m.t, os.Rename(filepath.Join(m.redisDir, "dump.rdb"), filepath.Join(m.dir, "redis.rdb")))
}

// do returns the text of a command's reply, and fails the test if that is an error.
func do(t *testing.T, c *servertest.Conn, args ...string) string {
	t.Helper()
	v := c.Do(args...)
	if v.IsError() {
		t.Fatalf("%.100q: %s", args, v.Text)
	}
	return string(v.Text)
}

// doAll runs commands whose arguments have no spaces.
func doAll(t *testing.T, c *servertest.Conn, commands ...string) {
	t.Helper()
	for _, command := range commands {
		do(t, c, strings.Fields(command)...)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
