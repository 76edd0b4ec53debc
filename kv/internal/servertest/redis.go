package servertest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// RedisVersion returns the product, "redis" or "valkey", and the version of a server program, such as 7.2.
// It skips the test if the program is not installed.
func RedisVersion(t *testing.T, program string) (product string, version float64) {
	t.Helper()
	about, err := exec.Command(program, "--version").Output()
	if err != nil {
		t.Skipf("needs %s: %v", program, err)
	}
	if _, err := fmt.Sscanf(string(about), "%s server v=%3f", &product, &version); err != nil {
		t.Fatalf("cannot read the version in %q: %v", about, err)
	}
	return strings.ToLower(product), version
}

// A RedisConfig describes a Redis process. The zero value is a redis-server that saves no files.
type RedisConfig struct {
	Program  string   // redis-server if empty
	Dir      string   // the data directory; a new directory if empty
	Port     string   // a port of 127.0.0.1; if empty, the server listens on a Unix socket
	Sentinel bool     // run the program as a Sentinel
	Settings []string // further lines of the configuration file
}

// StartRedis returns once the server has loaded its data. The server is killed when stop is called or the test ends,
// and its log is shown if the test fails. StartRedis skips the test if the program is not installed.
func StartRedis(t *testing.T, c RedisConfig) (address string, stop func()) {
	t.Helper()
	program := cmp.Or(c.Program, "redis-server")
	NeedProgram(t, program)
	dir := t.TempDir()
	configFile, logFile := filepath.Join(dir, "redis.conf"), filepath.Join(dir, "log")
	settings := []string{"loglevel warning", "bind 127.0.0.1", "port " + cmp.Or(c.Port, "0"), fmt.Sprintf("dir %q", cmp.Or(c.Dir, dir))}
	if c.Port == "" {
		address = filepath.Join(dir, "s")
		settings = append(settings, fmt.Sprintf("unixsocket %q", address))
	} else {
		address = "127.0.0.1:" + c.Port
	}
	// The shell kills the server when its input is closed, which also happens if the test panics.
	cmd := exec.Command("sh", "-c", `"$@" & read _; kill -9 $!; wait`, "sh", program, configFile)
	if c.Sentinel {
		cmd.Args = append(cmd.Args, "--sentinel")
	} else {
		settings = append(settings, `save ""`)
	}
	check(t, os.WriteFile(configFile, []byte(strings.Join(append(settings, c.Settings...), "\n")+"\n"), 0o600))

	log, err := os.Create(logFile)
	check(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), "LC_ALL=C") // SORT ALPHA and Lua compare strings by the locale
	input, err := cmd.StdinPipe()
	check(t, err)
	check(t, cmd.Start())
	stop = sync.OnceFunc(func() {
		input.Close()
		_ = cmd.Wait()
	})
	t.Cleanup(func() {
		stop()
		if text, err := os.ReadFile(logFile); err == nil && t.Failed() {
			t.Logf("the log of Redis at %s:\n%.5000s", address, text)
		}
	})
	Await(t, "Redis to start", func() bool { return hasLoaded(t, address) })
	return address, stop
}

// hasLoaded reports whether a server replies to PING with anything but LOADING. It may ask for a password.
func hasLoaded(t *testing.T, address string) bool {
	socket, err := dial(address)
	if err != nil {
		return false
	}
	c := NewConn(t, socket)
	defer c.Close()
	c.extendDeadline()
	_, _ = io.WriteString(c, "PING\r\n") // the read reports a failure
	v, err := c.TryReceive()
	return err == nil && !bytes.HasPrefix(v.Text, []byte("LOADING"))
}
