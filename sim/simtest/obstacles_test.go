package simtest_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/sim/simtest"
)

// An obstacle is a program that cannot finish in simulated time, or that does something which a run does not allow.
type obstacle struct {
	name    string
	program func(*testing.T)
	wants   []string // texts that the output must contain
	pattern string   // a pattern that the output must match
	ends    bool     // it ends the process, so no other test runs
	lenient bool     // it is not an obstacle in the strict build
}

func obstacles() []obstacle {
	return []obstacle{{
		name: "mutex of a struct", lenient: true,
		program: in(func(t *testing.T, c *simtest.Cluster) {
			s := &stock{}
			go s.sell()
			time.Sleep(time.Millisecond)
			go s.count()
			go s.sell()
			s.count()
		}),
		pattern: `held here:\ngoroutine \d+ sleeps:\n.*\n.*\n\nUnlock the mutex`,
		wants: []string{"a mutex is blocking simulated time", "Waiting for the mutex:\n", ".(*stock).count  obstacles_test.go:",
			"most likely held here:\n", " sleeps:\n", ".(*stock).sell  obstacles_test.go:", "go test -tags simtest_strict"},
	}, {
		name: "mutex of a variable", lenient: true,
		program: in(func(t *testing.T, c *simtest.Cluster) {
			var mu sync.RWMutex
			db := c.Client()
			go func() {
				mu.Lock()
				defer mu.Unlock()
				db.Put(t.Context(), "a", nil)
			}()
			time.Sleep(time.Microsecond)
			mu.RLock()
		}),
		wants: []string{"held by one of these", " waits for the cluster:\n"},
	}, {
		name: "mutex locked twice", lenient: true,
		program: in(func(t *testing.T, c *simtest.Cluster) {
			s := &stock{}
			s.mu.Lock()
			s.count()
		}),
		wants: []string{".(*stock).count", "perhaps by the same goroutine"},
	}, {
		name: "mutexes in any order", lenient: true,
		program: in(func(t *testing.T, c *simtest.Cluster) {
			a, b := &stock{}, &stock{}
			go a.move(b)
			b.move(a)
		}),
		wants: []string{"most likely held here:\n", "in the same order everywhere"},
	}, {
		name: "mutex of go-redis", lenient: true,
		program: in(func(t *testing.T, c *simtest.Cluster) {
			rdb := redis.NewClient(&redis.Options{Addr: c.Address(), Dialer: c.Dial})
			defer rdb.Close()
			use(t, rdb, 8)
		}),
		wants: []string{"maintnotifications.ModeDisabled", "go-redis/v9.cmdable.Set", ".use.func1  libraries_test.go:"},
	}, {
		name: "real connection",
		program: in(func(t *testing.T, c *simtest.Cluster) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			l.Accept()
		}),
		wants: []string{"waits for a real connection", "net.(*TCPListener).Accept", "Cluster.Dial"},
	}, {
		// The server closes the run's connections after the run is over, which crashes the process.
		name: "HTTP server from outside", program: askServer, ends: true,
		wants: []string{"waits for a real connection", "http.Get", ".askServer.func"},
	}, {
		name: "DNS lookup",
		program: in(func(t *testing.T, c *simtest.Cluster) {
			l, err := net.ListenPacket("udp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			r := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
				return net.Dial("udp", l.LocalAddr().String())
			}}
			r.LookupHost(t.Context(), "shop.invalid")
		}),
		wants: []string{"waits for a DNS lookup", "obstacles_test.go:", "Cluster.Address"},
	}, {
		name:    "other process",
		program: in(func(t *testing.T, c *simtest.Cluster) { exec.Command("sleep", "20").Run() }),
		wants:   []string{"waits for another process", "exec.(*Cmd).Run"},
	}, {
		name: "pipe",
		program: in(func(t *testing.T, c *simtest.Cluster) {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			r.Read(make([]byte, 1))
		}),
		wants: []string{"waits for a file or pipe", "os.(*File).Read"},
	}, {
		name:    "channel of a package",
		program: in(func(t *testing.T, c *simtest.Cluster) { <-opened }),
		wants:   []string{"waits for a channel created outside the run", "not earlier or in package variables"},
	}, {
		name: "context from outside", ends: true,
		program: func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			in(func(t *testing.T, c *simtest.Cluster) {
				select { // the first run creates the context's channel, and the second run uses it
				case <-ctx.Done():
				case <-time.After(time.Second):
				}
			})(t)
		},
		wants: []string{"from outside bubble", "Create channels, timers, contexts and clients inside each run", "context_from_outside$/^seed=2$"},
	}, {
		name:    "wait group of a package",
		program: in(func(t *testing.T, c *simtest.Cluster) { ready.Wait() }),
		wants:   []string{"waits for a sync.WaitGroup created outside the run"},
	}, {
		name: "loop", ends: true,
		program: in(func(t *testing.T, c *simtest.Cluster) {
			for s := (&stock{}); s.count() == 0; {
			}
		}),
		wants: []string{"has run for 10s without blocking", "obstacles_test.go:", "must sleep"},
	}, {
		name: "goroutines left over",
		program: in(func(t *testing.T, c *simtest.Cluster) {
			for range 2 {
				go refresh()
			}
		}),
		wants: []string{"the test finished, but goroutines that it started are still running", " waits to receive from a channel:\n",
			".refresh  obstacles_test.go:", "started by ", "(and 1 more)", "Stop them before the test returns"},
	}, {
		name: "wait group that is not counted down",
		program: in(func(t *testing.T, c *simtest.Cluster) {
			var all sync.WaitGroup
			all.Add(2)
			go all.Done()
			go refresh()
			all.Wait()
		}),
		wants: []string{"did not finish within 1h0m0s of simulated time", " waits for a sync.WaitGroup:\n", ".refresh  obstacles_test.go:"},
	}, {
		name: "panic",
		program: in(func(t *testing.T, c *simtest.Cluster) {
			var s *stock
			s.n++
		}),
		wants: []string{"the test panicked: runtime error: invalid memory address", "  obstacles_test.go:", "run it again: "},
	}, {
		name: "panic elsewhere", ends: true,
		program: in(func(t *testing.T, c *simtest.Cluster) {
			go func() {
				var s *stock
				s.n++
			}()
			time.Sleep(time.Second)
		}),
		wants: []string{`"go test -run": "^TestObstaclesAreNamed$/^panic_elsewhere$/^seed=1$"`},
	}, {
		name: "parallel test",
		program: func(t *testing.T) {
			t.Parallel()
			in(func(t *testing.T, c *simtest.Cluster) {})(t)
		},
		wants: []string{"simtest.Run does not work in a parallel test"},
	}, {
		name:    "subtest",
		program: in(func(t *testing.T, c *simtest.Cluster) { t.Run("a", func(t *testing.T) {}) }),
		wants:   []string{"Call simtest.Run in each subtest instead"},
	}, {
		name:    "parallel run",
		program: in(func(t *testing.T, c *simtest.Cluster) { t.Parallel() }),
		wants:   []string{"simtest runs cannot be parallel"},
	}, {
		name:    "run in a bubble",
		program: func(t *testing.T) { synctest.Test(t, in(nil)) },
		wants:   []string{"do not call it inside synctest.Test"},
	}, {
		name:    "run in a run",
		program: in(func(t *testing.T, c *simtest.Cluster) { in(nil)(t) }),
		wants:   []string{"or another simtest.Run"},
	}}
}

// TestObstaclesAreNamed runs each obstacle in a separate process. That process must explain the problem within seconds,
// and continue with other tests if it can.
func TestObstaclesAreNamed(t *testing.T) {
	skipIfShort(t)
	if os.Getenv(obstacleVariable) != "" {
		for _, o := range obstacles() {
			t.Run(o.name, o.program)
		}
		t.Run("none", in(func(t *testing.T, c *simtest.Cluster) { net.LookupHost("localhost") }))
		return
	}
	outputs := map[string]chan string{}
	for _, o := range obstacles() {
		output := make(chan string, 1)
		outputs[o.name] = output
		go func() { output <- meet(t, o.name) }()
	}
	for _, o := range obstacles() {
		t.Run(o.name, func(t *testing.T) {
			out := <-outputs[o.name]
			if o.lenient && simtest.Strict {
				t.Skip("this is no obstacle in the strict build")
			}
			if !o.ends {
				o.wants = append(o.wants, "--- PASS: TestObstaclesAreNamed/none ")
			}
			for _, want := range o.wants {
				if !strings.Contains(out, want) {
					t.Errorf("it does not say %q:\n%s", want, out)
				}
			}
			if !regexp.MustCompile(o.pattern).MatchString(out) {
				t.Errorf("nothing matches %s:\n%s", o.pattern, out)
			}
			if !strings.Contains(out, "FAIL: TestObstaclesAreNamed/") && !o.ends {
				t.Errorf("it did not fail:\n%s", out)
			}
		})
	}
}

// TestDeadlocksAreKept runs a program that waits forever, and checks that its replay page is saved.
func TestDeadlocksAreKept(t *testing.T) {
	skipIfShort(t)
	if os.Getenv(wrongVariable) != "" {
		simtest.Run(t, simtest.Config{Limit: time.Minute}, func(t *testing.T, c *simtest.Cluster) {
			c.Client().Put(t.Context(), "a", nil)
			<-make(chan struct{})
		})
		return
	}
	out := runWrong(t, t.Name(), "-test.artifacts", "-test.outputdir="+t.TempDir())
	if !strings.Contains(out, "did not finish within 1m0s of simulated time") || len(kept.FindAllString(out, -1)) != 2 {
		t.Error(out)
	}
}

// TestSlownessIsNoObstacle holds a mutex for longer than the watchdog needs to detect a deadlock. The wait ends in real
// time, outside the simulation.
func TestSlownessIsNoObstacle(t *testing.T) {
	skipIfShort(t)
	var late atomic.Bool
	answered := make(chan struct{})
	elsewhere := &stock{}
	for _, row := range []struct {
		name string
		wait func()
		end  func()
	}{
		{"computing", func() {
			for !late.Load() {
			}
		}, func() { late.Store(true) }},
		{"real answer", func() { <-answered }, func() { close(answered) }},
		{"goroutine outside", func() { elsewhere.count() }, elsewhere.mu.Unlock},
	} {
		t.Run(row.name, func(t *testing.T) {
			elsewhere.mu.TryLock()
			go func() {
				time.Sleep(2 * time.Second)
				row.end()
			}()
			simtest.Run(t, simtest.Config{}, func(t *testing.T, c *simtest.Cluster) {
				s := &stock{}
				s.mu.Lock()
				defer s.mu.Unlock()
				go s.count()
				row.wait()
			})
		})
	}
}

const obstacleVariable = "SIMTEST_OBSTACLE"

// meet runs an obstacle's program, followed by a harmless program. It returns their output.
func meet(t *testing.T, name string) string {
	name = strings.ReplaceAll(name, " ", "_")
	c := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$/^("+name+"|none)$", "-test.v", "-test.timeout=5m")
	c.Env = append(os.Environ(), obstacleVariable+"=1")
	out, _ := c.CombinedOutput()
	return string(out)
}

// in returns a test that runs the given function with two seeds.
func in(test func(*testing.T, *simtest.Cluster)) func(*testing.T) {
	return func(t *testing.T) { simtest.Run(t, simtest.Config{Seeds: 2}, test) }
}

type stock struct {
	mu sync.RWMutex
	n  int
}

func (s *stock) sell() {
	s.mu.Lock()
	defer s.mu.Unlock()
	time.Sleep(time.Second)
	s.n--
}

func (s *stock) count() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.n
}

func (s *stock) move(to *stock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	time.Sleep(time.Second)
	s.n -= to.count()
}

func askServer(t *testing.T) {
	closed := make(chan struct{})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { <-closed }))
	defer s.Close()
	defer close(closed)
	in(func(t *testing.T, c *simtest.Cluster) {
		if _, err := http.Get(s.URL); err != nil {
			t.Error(err)
		}
	})(t)
}

func refresh() {
	for range time.NewTicker(time.Second).C {
	}
}

var (
	opened = make(chan struct{})
	ready  sync.WaitGroup
)

func init() { ready.Add(1) }
