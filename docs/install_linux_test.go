package docs_test

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// An installation collects the steps that follow install.md on the machines of testdata/machines.sh.
type installation struct {
	t      *testing.T
	blocks []string // the page's blocks of commands, apart from the sections that are not tested
	used   map[string]bool
	steps  []step
}

func newInstallation(t *testing.T) *installation {
	in := &installation{t: t, used: map[string]bool{}}
	for _, section := range regexp.MustCompile(`(?m)^##+ `).Split(read(t, "operate/install.md"), -1) {
		title, _, _ := strings.Cut(section, "\n")
		if slices.Contains([]string{"Build a release", "From an archive or from source", "Docker Compose"}, title) {
			continue
		}
		for _, block := range regexp.MustCompile("(?ms)^```\n(.*?)\n```").FindAllStringSubmatch(section, -1) {
			in.blocks = append(in.blocks, block[1])
		}
	}
	in.outside(`go install ./cmd/understudy && export PATH="$GOBIN:$PATH:/usr/sbin"`)
	in.outside("source docs/testdata/machines.sh")
	return in
}

// block returns the only block of the page that contains a text.
func (in *installation) block(text string) string {
	found := slices.DeleteFunc(slices.Clone(in.blocks), func(block string) bool { return !strings.Contains(block, text) })
	if len(found) != 1 {
		in.t.Fatalf("%d blocks contain %q, want 1", len(found), text)
	}
	in.used[found[0]] = true
	return found[0]
}

// on runs commands on the machines whose digits are listed. Their output must have the given lines.
func (in *installation) on(machines, commands string, lines ...string) {
	for _, machine := range machines {
		command := fmt.Sprintf("on %c '%s'", machine, strings.ReplaceAll(commands, "'", `'\''`))
		in.steps = append(in.steps, step{command, lines})
	}
}

func (in *installation) outside(command string) { in.steps = append(in.steps, step{command: command}) }

// configure follows steps 3 and 4, with the secret that the test has kept.
func (in *installation) configure(machines string) {
	in.on(machines, `cp ../secret secret`)
	in.on(machines, in.block("rm secret"))
	in.on(machines, in.block("export UNDERSTUDY_ADDR"))
}

// create follows steps 1 to 6.
func (in *installation) create() {
	in.on("123", in.block("apt install"))
	in.on("1", in.block("openssl")+"\ncp secret ..")
	in.configure("123")
	in.on("1", in.block("--join $UNDERSTUDY_ADDR"))
	in.on("1", in.block("status --check"))
}

func (in *installation) expectGreeting(at string) {
	in.on(at, "redis-cli -h 10.0.0."+at+" get greeting", `"hello"`)
}

func (in *installation) followMainRecipe() {
	in.create()
	in.on("1", in.block("get greeting"), "OK", `"hello"`)
	in.on("1", "redis-cli -h 10.0.0.2 -p 26379 ping", "PONG")

	in.on("1", "stop KILL understudy")
	in.expectGreeting("2")
	in.on("1", in.block("understudy-backup.timer")+"\ncp -r /var/lib/understudy-backups ../backups")
	in.on("2", "fails understudy status --check")
	in.on("2", "understudy node remove 1 --lost --timeout 1m 2>&1 | grep 'empty data directory at its address, 10.0.0.1:7100'")

	in.outside("lose 1")
	in.on("1", in.block("apt install"))
	in.configure("1")
	in.on("1", in.block("status --check"))
	in.on("1", in.block("enable --now understudy-archive"))
	in.on("1", "eventually understudy archive restore /var/lib/understudy-archive probe.rdb --at latest")
	in.on("1", in.block("archive list")+"\ngrep -q greeting restored.rdb")
	in.outside("lose 2") // the new node is now needed for a majority
	in.expectGreeting("1")

	in.outside("lose 1 3")
	in.create()
	in.on("1", "cp -r ../backups /var/lib/understudy-backups")
	in.on("1", regexp.MustCompile(`\d{8}T\d{6}Z`).ReplaceAllString(in.block("understudy import"), "*"), "Imported the settings.")
	in.expectGreeting("3")
	in.outside("lose 1 2 3")
}

func (in *installation) growOneNode() {
	in.on("1", in.block("apt install"))
	in.on("1", in.block("--replication-factor 1"), "OK")
	in.on("1", "eventually understudy status --check")
	// The local node has priority over these addresses.
	in.on("1", "UNDERSTUDY_JOIN=10.0.0.2:7100 understudy get greeting", "hello")
	in.on("1", in.block("--replication-factor 3"))
	in.on("23", in.block("apt install"))
	in.on("1", in.block("openssl")+"\ncp secret ..")
	in.configure("123")
	in.on("1", in.block("status --check"))
	in.expectGreeting("3")
	in.outside("lose 1 2 3")
}

// serveByHand runs a block that ends with serve on each machine.
func (in *installation) serveByHand(block string) {
	for _, machine := range []string{"1", "2", "3"} {
		in.on(machine, "install -D -m 0600 ../secret /etc/understudy/secret; export REDISCLI_AUTH=$(<../secret) UNDERSTUDY_HTTP=off")
		in.on(machine, strings.NewReplacer("understudy serve", "background understudy understudy serve", "--node 1", "--node "+machine).Replace(block))
	}
}

func (in *installation) runWithoutSystemd() {
	in.serveByHand(in.block("export UNDERSTUDY_JOIN"))
	in.on("1", in.block("init --expect 3"))
	in.on("1", in.block("get greeting"), "OK", `"hello"`)
	in.on("1", "redis-cli -h 10.0.0.2 -p 26379 ping", "PONG")

	in.on("1", "stop KILL understudy")
	in.expectGreeting("2")
	in.on("1", "understudy status", "understudy: no node answers at 127.0.0.1:7100, so using UNDERSTUDY_JOIN")
	in.on("1", "understudy backup backup.rdb\ngrep -q greeting backup.rdb")
	in.on("1", "fails understudy ready")
	in.on("1", "fails understudy status --addr 10.0.0.1:7100")
	in.on("1", "UNDERSTUDY_ADDR=10.0.0.1:7100 fails understudy status")
	in.outside("lose 1 2 3")
}

func (in *installation) runWithoutInit() {
	in.serveByHand(in.block("--members"))
	in.on("1", in.block("export UNDERSTUDY_ADDR"))
	in.on("1", in.block("status --check"))
	in.outside("lose 1 2 3")
}

// The commands of install.md work as they are printed.
func TestInstall(t *testing.T) {
	in := newInstallation(t)
	in.followMainRecipe()
	in.growOneNode()
	in.runWithoutSystemd()
	in.runWithoutInit()
	for _, block := range in.blocks {
		if !in.used[block] {
			t.Errorf("the test does not run this block:\n%s", block)
		}
	}

	if testing.Short() {
		t.Skip("short: builds the binary and starts five clusters")
	}
	isolate := []string{"unshare", "--map-root-user", "--net"}
	probe := append(slices.Clip(isolate), "bash", "-c", `PATH=$PATH:/usr/sbin; hash ip flock openssl redis-cli`)
	if output, err := exec.Command(probe[0], probe[1:]...).CombinedOutput(); err != nil {
		t.Skipf("needs a network namespace and some programs: %v: %s", err, output)
	}
	outputs := runSteps(t, t.TempDir(), in.steps, isolate...)
	for i, s := range in.steps {
		if line := missingLine(s, outputs[i]); line != "" {
			t.Errorf("want %q, but\n$ %s\nprints\n%s", line, s.command, outputs[i])
		}
	}
}
