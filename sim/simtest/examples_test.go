package simtest_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// Each example in this package has a buggy version and a fixed version. To see a buggy version
// fail:
//
//	SIMTEST_WRONG=1 go test ./sim/simtest -run TestCounter/wrong-go-redis
const wrongVariable = "SIMTEST_WRONG"

// caught runs the test of a buggy program in a separate process, and checks that it fails with the given message. In
// that process it reports false, so that the caller runs the program.
func caught(t *testing.T, message string) bool {
	if os.Getenv(wrongVariable) != "" {
		return false
	}
	skipIfShort(t)
	command := exec.Command(os.Args[0], "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	command.Env = append(os.Environ(), wrongVariable+"=1")
	out, err := command.Output()
	if err == nil || !strings.Contains(string(out), message) {
		t.Errorf("the mistake was not found: %v\n%s", err, out)
	}
	if again := "$/^seed="; !strings.Contains(string(out), again) {
		t.Errorf("nothing says how to run the failing seed again:\n%s", out)
	}
	return true
}

// seeds returns how many seeds an example runs. A buggy program needs up to about 120 to fail, and perhaps more if
// another version of Go or of a library changes what the seeds produce.
func seeds() int {
	switch {
	case os.Getenv(wrongVariable) != "":
		return 400
	case testing.Short():
		return 3
	}
	return 6
}

// dial returns a go-redis client with default options, except that notifications are off. With notifications, go-redis
// holds a lock while it waits for the server.
func dial(c *simtest.Cluster, options ...func(*redis.Options)) *redis.Client {
	o := &redis.Options{
		Addr: c.Address(), Dialer: c.Dial,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
	for _, set := range options {
		set(o)
	}
	return redis.NewClient(o)
}

// once keeps go-redis from sending a command again when its connection breaks.
func once(o *redis.Options) { o.MaxRetries = -1 }

// skipIfShort skips a test that takes more than about a second.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("short: takes seconds")
	}
}
