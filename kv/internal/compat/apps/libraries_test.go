package apps_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// A library sends a request through a client library, and returns the reply to its last command. It is safe for
// concurrent use.
type library func(request) (reply any, err error)

// A request is one command, a pipeline or a transaction.
type request struct {
	ID       int     `json:"id"`
	Commands [][]any `json:"commands"`
	Atomic   bool    `json:"atomic"`
}

func command(words ...any) request { return request{Commands: [][]any{words}} }

// librarySettings are all that differs from the defaults of a library.
type librarySettings struct {
	// Sentinels are the hosts of the Sentinels. Without them, the library connects to 127.0.0.1.
	Sentinels []string `json:"sentinels"`
	Port      int      `json:"port"`
	Password  string   `json:"password"`
	// TimeoutMillis, unless zero, is the timeout for replies.
	TimeoutMillis int `json:"timeout"`
}

// openLibraries returns the libraries by name. They are closed when the test ends.
func openLibraries(t *testing.T, s librarySettings) map[string]library {
	return map[string]library{
		"go-redis": openGoRedis(t, s),
		"ioredis":  startRemote(t, s, "node", "drivers/remote.js").send,
		"redis-py": startRemote(t, s, built("apps/python/bin/python"), "drivers/remote.py").send,
	}
}

func openGoRedis(t *testing.T, s librarySettings) library {
	options := &redis.UniversalOptions{Password: s.Password, ReadTimeout: time.Duration(s.TimeoutMillis) * time.Millisecond}
	if len(s.Sentinels) == 0 {
		options.Addrs = []string{fmt.Sprint("127.0.0.1:", s.Port)}
	} else {
		options.MasterName, options.SentinelPassword = masterName, s.Password
	}
	for _, host := range s.Sentinels {
		options.Addrs = append(options.Addrs, fmt.Sprint(host, ":", s.Port))
	}
	client := redis.NewUniversalClient(options)
	t.Cleanup(func() { client.Close() })
	return func(r request) (any, error) {
		reply, err := sendWithGoRedis(t.Context(), client, r)
		if errors.Is(err, redis.Nil) {
			return nil, nil
		}
		return reply, err
	}
}

func sendWithGoRedis(ctx context.Context, client redis.UniversalClient, r request) (any, error) {
	switch first := r.Commands[0]; {
	case first[0] == "BRPOP": // this method retries after fewer kinds of errors than Do
		popped, err := client.BRPop(ctx, time.Duration(first[2].(int))*time.Second, first[1].(string)).Result()
		if err != nil {
			return nil, err
		}
		return []any{popped[0], popped[1]}, nil
	case len(r.Commands) == 1:
		return client.Do(ctx, first...).Result()
	}
	pipeline := client.Pipeline()
	if r.Atomic {
		pipeline = client.TxPipeline()
	}
	var last *redis.Cmd
	for _, words := range r.Commands {
		last = pipeline.Do(ctx, words...)
	}
	_, err := pipeline.Exec(ctx)
	return last.Val(), err
}

// A remote is a process that runs a library of another language. It reads lines of JSON: first its [librarySettings], and
// then requests, which it runs concurrently. It prints a line with a [response] for each.
type remote struct {
	exited chan struct{}

	mu      sync.Mutex
	input   *json.Encoder
	lastID  int
	waiting map[int]chan response
}

type response struct {
	ID    int    `json:"id"`
	Reply any    `json:"reply"`
	Error string `json:"error"`
}

func startRemote(t *testing.T, s librarySettings, interpreter, script string) *remote {
	cmd := exec.CommandContext(t.Context(), interpreter, script)
	cmd.Stderr = t.Output()
	input, err := cmd.StdinPipe()
	check(t, err)
	output, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	r := &remote{exited: make(chan struct{}), input: json.NewEncoder(input), waiting: map[int]chan response{}}
	go r.receive(json.NewDecoder(output))
	check(t, r.input.Encode(s))
	_, err = r.send(command("PING"))
	check(t, err)
	return r
}

func (r *remote) receive(output *json.Decoder) {
	defer close(r.exited)
	for {
		var next response
		if output.Decode(&next) != nil {
			return
		}
		r.mu.Lock()
		r.waiting[next.ID] <- next
		delete(r.waiting, next.ID)
		r.mu.Unlock()
	}
}

func (r *remote) send(q request) (any, error) {
	answered := make(chan response, 1)
	r.mu.Lock()
	r.lastID++
	q.ID = r.lastID
	r.waiting[q.ID] = answered
	err := r.input.Encode(q)
	r.mu.Unlock()
	if err != nil {
		return nil, err
	}
	select {
	case answer := <-answered:
		if answer.Error != "" {
			return nil, errors.New(answer.Error)
		}
		return answer.Reply, nil
	case <-r.exited:
		return nil, errors.New("the library's process has exited")
	case <-time.After(maxFaultTime):
		return nil, errors.New("the library hangs")
	}
}
