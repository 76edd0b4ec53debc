package systemtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/actors/disk"
	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/cli"
	"github.com/understudy-kv/understudy/cmd/internal/cli/clitest"
	"github.com/understudy-kv/understudy/kv/directory"
	"github.com/understudy-kv/understudy/ring"
)

// TestHealthyLifeLogsNoAlarm does what the manual tells an operator to do, while clients are connected. The only warnings in the logs
// of the nodes and of the Go client may be about nodes that the operator has stopped.
func TestHealthyLifeLogsNoAlarm(t *testing.T) {
	skipIfShort(t)
	t.Run("new cluster", func(t *testing.T) {
		t.Parallel()
		l := newLife(t)
		for id := range ring.NodeID(3) {
			l.join(id + 1)
		}
		l.run("init", "--data-dir", l.Dir(0), "--join", l.seeds(), "--expect", "3")
		l.numberMachines()
		l.startClients()
		l.settle(1, 2, 3)
		for _, name := range l.names[:3] {
			if text := fileText(t, filepath.Join(l.logs, name)); strings.Contains(text, "replica has moved") {
				t.Errorf("a node has only received replicas, but logs that one has left:\n%s", text)
			}
		}

		l.join(4) // the cluster grows to 16 partitions
		l.settle(1, 2, 3, 4)
		l.restartEach(1, 2, 3, 4)

		l.stop(1) // its machine loses its disk
		l.peers[4], l.Redis[4], l.Standalone[4], l.sentinels[4] = l.peers[0], l.Redis[0], l.Standalone[0], l.sentinels[0]
		l.join(5)
		l.settle(2, 3, 4, 5)

		l.join(6, "--replace", "2")
		l.awaitExit(2)
		l.settle(3, 4, 5, 6)

		l.run("node", "remove", "3", "--addr", l.peers[3])
		l.awaitExit(3)
		l.settle(4, 5, 6)
		l.checkLogs()
	})
	t.Run("upgrade", func(t *testing.T) {
		t.Parallel()
		l := newLife(t)
		unpack(t, filepath.Join("testdata", "released-fdaae1f.tar.gz"), l.Data)
		var members []string
		for i := range 3 {
			members = append(members, fmt.Sprintf("%d=%s/%s", i+1, l.peers[i], l.Redis[i]))
		}
		for id := ring.NodeID(1); id <= 3; id++ {
			if err := os.Rename(nodeDir(l.Data, id), l.Dir(int(id-1))); err != nil {
				t.Fatal(err)
			}
			l.start(id, "--node", fmt.Sprint(id), "--members", strings.Join(members, ","), "--cluster", "dev", "--partitions", "4")
		}
		l.run("ready", "--wait", "1m", "--addr", l.seeds())
		l.startClients()
		l.run("upgrade", "--wait", "1m", "--addr", l.seeds())
		l.restartEach(1, 2, 3) // with --join instead of --members
		l.settle(1, 2, 3)
		l.checkLogs()
	})
}

// A life is a cluster whose logs are kept. Node N is process N-1.
type life struct {
	*localCluster
	t                *testing.T
	peers, sentinels []string
	names            []string // of the machines' data directories and logs
	secretFile       string
	logs             string // the directory with a file for each node, and one for the client
	writers          *writers
	redisClient      *redis.Client
	messages         <-chan *redis.Message
	absences         map[ring.NodeID][]absence
}

// An absence is a time in which a node was stopped on purpose. It has no end if the node has not returned.
type absence struct{ from, until time.Time }

func newLife(t *testing.T) *life {
	const machines = 6
	l := &life{t: t, secretFile: clitest.SecretFile(t, oldSecret), logs: t.TempDir(), absences: map[ring.NodeID][]absence{}}
	l.localCluster = &localCluster{
		Data: t.TempDir(), Commands: make([]*exec.Cmd, machines),
		Flags: []string{"--secret-file", l.secretFile, "--secret-strict", "--log-level", "info", "--log-format", "json"},
	}
	t.Cleanup(l.Stop)
	var err error
	if l.Program, err = os.Executable(); err != nil {
		t.Fatal(err)
	}
	for i := range machines {
		l.names = append(l.names, filepath.Base(l.Dir(i)))
		l.peers, l.sentinels = append(l.peers, unusedAddress(t)), append(l.sentinels, unusedAddress(t))
		l.Redis, l.Standalone = append(l.Redis, unusedAddress(t)), append(l.Standalone, unusedAddress(t))
	}
	return l
}

// numberMachines swaps the second and third machines if the third has joined first.
func (l *life) numberMachines() {
	l.run("ready", "--wait", "1m", "--addr", l.seeds())
	if id, _ := disk.Peek(l.Dir(1)); id.Node == 2 {
		return
	}
	for _, list := range [][]string{l.peers, l.sentinels, l.Redis, l.Standalone, l.names} {
		list[1], list[2] = list[2], list[1]
	}
	l.Commands[1], l.Commands[2] = l.Commands[2], l.Commands[1]
}

func (l *life) seeds() string { return strings.Join(l.peers[:3], ",") }

func (l *life) openLog(name string) *os.File {
	file, err := os.OpenFile(filepath.Join(l.logs, name), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { file.Close() })
	return file
}

func (l *life) start(id ring.NodeID, flags ...string) {
	l.Errors = l.openLog(l.names[id-1])
	flags = append(flags, "--data-dir", filepath.Join(l.Data, l.names[id-1]), "--advertise-sentinel", l.sentinels[id-1])
	if err := l.StartWith(int(id-1), flags...); err != nil {
		l.t.Fatal(err)
	}
}

func (l *life) join(id ring.NodeID, flags ...string) {
	l.start(id, append(flags, "--join", l.seeds(), "--advertise", l.peers[id-1], "--advertise-redis", l.Redis[id-1])...)
}

func (l *life) stop(id ring.NodeID) {
	l.absences[id] = append(l.absences[id], absence{from: time.Now()})
	l.End(int(id-1), syscall.SIGTERM)
}

// awaitExit waits until a removed node has exited by itself.
func (l *life) awaitExit(id ring.NodeID) {
	l.absences[id] = append(l.absences[id], absence{from: time.Now()})
	cmd := l.Commands[id-1]
	defer time.AfterFunc(time.Minute, func() { cmd.Process.Kill() }).Stop()
	cmd.Wait()
	l.Commands[id-1] = nil
}

func (l *life) restartEach(ids ...ring.NodeID) {
	for _, id := range ids {
		l.stop(id)
		l.join(id)
		l.run("ready", "--wait", "1m", "--addr", l.peers[id-1])
		l.absences[id][len(l.absences[id])-1].until = time.Now()
		l.useClients()
	}
}

// run runs a subcommand, which must succeed.
func (l *life) run(args ...string) {
	l.t.Helper()
	code, out, errs := understudy(l.t, append(args, "--secret-file", l.secretFile)...)
	if code != cli.ExitOK {
		l.t.Fatalf("%q: exit code %d: %s%s", args, code, out, errs)
	}
}

// settle waits until the cluster has exactly these members, and no replica has to move.
func (l *life) settle(ids ...ring.NodeID) {
	l.t.Helper()
	var addresses []string
	for _, id := range ids {
		addresses = append(addresses, l.peers[id-1])
	}
	l.run("ready", "--wait", "1m", "--addr", strings.Join(addresses, ","))
	eventually(l.t, fmt.Sprint("the members are ", ids), func() bool {
		m, err := l.writers.client.Admin(l.t.Context(), directory.Command{})
		return err == nil && isSettled(m, ids)
	})
	l.useClients()
}

// useClients waits until both clients are served.
func (l *life) useClients() {
	l.t.Helper()
	l.writers.waitFor(l.t, 10)
	eventually(l.t, "a message arrives", func() bool {
		return l.redisClient.Publish(l.t.Context(), "news", "m").Err() == nil && len(l.messages) > 0
	})
	for len(l.messages) > 0 {
		<-l.messages
	}
}

// startClients starts a Go client that keeps writing, and a Sentinel client with a subscription.
func (l *life) startClients() {
	secret, err := client.NewSecret(oldSecret)
	if err != nil {
		l.t.Fatal(err)
	}
	config := client.Config{Addresses: l.peers[:3], Secret: secret, Log: slog.New(slog.NewJSONHandler(l.openLog("client"), nil))}
	l.writers = startWritersWith(l.t, config, 1, 10*time.Millisecond)
	l.t.Cleanup(l.writers.stop)

	l.redisClient = redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: slices.Clone(l.sentinels), Password: oldSecret, SentinelPassword: oldSecret,
	})
	l.t.Cleanup(func() { l.redisClient.Close() })
	l.messages = l.redisClient.Subscribe(l.t.Context(), "news").Channel()
}

// A logLine has the fields of a log line that the test needs.
type logLine struct {
	Time   time.Time
	Level  slog.Level
	Msg    string
	Peer   string
	Member ring.NodeID
}

func (l *life) checkLogs() {
	l.writers.stop()
	if len(l.writers.failed) > 0 {
		l.t.Errorf("writes failed: %v", l.writers.failed)
	}
	files, _ := filepath.Glob(filepath.Join(l.logs, "*"))
	for _, file := range files {
		for text := range strings.Lines(fileText(l.t, file)) {
			var line logLine
			isAlarm := !strings.Contains(text, "was removed from the cluster") // a removed node prints why it exits
			if json.Unmarshal([]byte(text), &line) == nil {
				isAlarm = line.Level >= slog.LevelWarn && !l.isAboutStoppedNode(line)
			}
			if isAlarm {
				l.t.Errorf("the log %q has an alarm: %s", filepath.Base(file), text)
			}
		}
	}
}

func (l *life) isAboutStoppedNode(line logLine) bool {
	var peer ring.NodeID
	fmt.Sscanf(line.Peer, "node %d", &peer)
	isDuring := func(a absence) bool {
		return line.Time.After(a.from) && (a.until.IsZero() || line.Time.Before(a.until))
	}
	isAbsent := slices.ContainsFunc(l.absences[cmp.Or(peer, line.Member)], isDuring)
	return isAbsent && (line.Msg == "cannot reach peer; retrying" || line.Msg == "member is down")
}
