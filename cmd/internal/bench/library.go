package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// The values of the flags --client, --reads and --instances. The other clients are the names of libraries.
const (
	RedisProtocol = "redis" // the built-in generator

	Linearizable = "linearizable"
	Sequential   = "sequential"

	OneInstance   = "one"  // all callers share an instance of the library's client
	ManyInstances = "many" // each caller has its own instance
)

// routingOfReads maps a kind of read to the routing that provides it.
var routingOfReads = map[string]string{Linearizable: LeaderKnown, Sequential: ReplicaPort}

// A Library is a client library whose gets and puts are measured.
type Library struct {
	Name string
	// Connect creates an instance of the client, which is closed when ctx ends. It returns a Store for each of its callers.
	Connect func(ctx context.Context, config InstanceConfig) ([]Store, error)
}

// An InstanceConfig describes one instance of a library's client.
type InstanceConfig struct {
	Number     int // counts the instances of a turn from zero
	Callers    int
	Sequential bool // any replica may answer reads

	// The addresses of an Understudy cluster: its peer ports, the Redis ports of the keys' leaders, and its replica ports.
	Peers, Leaders, Replicas []string
	TLS                      *tls.Config

	cluster *processes.Cluster
}

// A Store runs the commands of one caller.
type Store interface {
	Put(ctx context.Context, key string, value []byte) error
	// Get returns a value, which is empty if the key is absent. The caller must not change it.
	Get(ctx context.Context, key string) ([]byte, error)
}

// GoClient is Understudy's own client. For sequentially consistent reads, each caller has its own session.
var GoClient = &Library{Name: goClient, Connect: connectGoClient}

// GoUser is [GoClient], logged in as a restricted user. Its cluster has a secret, which the other clients use.
var GoUser = &Library{Name: "go-user", Connect: connectGoUser}

const userName = "bench"

func userPassword(cluster *processes.Cluster) string { return userName + string(cluster.Secret) }

func createUser(ctx context.Context, cluster *processes.Cluster) error {
	c, err := processes.DialAs(ctx, cluster.Redis[0], cluster.TLS, cluster.Secret)
	if err != nil {
		return err
	}
	defer c.Close()
	return order(c, "ACL", "SETUSER", userName, "on", ">"+userPassword(cluster), "+@all", "-@dangerous", "~key:*")
}

func connectGoUser(ctx context.Context, config InstanceConfig) ([]Store, error) {
	c, err := client.New(ctx, client.Config{Addresses: config.Peers, TLS: config.TLS, User: userName, Password: userPassword(config.cluster)})
	if err != nil {
		return nil, err
	}
	return goStores(ctx, c, config)
}

func connectGoClient(ctx context.Context, config InstanceConfig) ([]Store, error) {
	c, err := config.cluster.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return goStores(ctx, c, config)
}

// goStores returns a store for each caller of c, and closes c when ctx ends.
func goStores(ctx context.Context, c *client.Client, config InstanceConfig) (stores []Store, err error) {
	context.AfterFunc(ctx, func() { c.Close() })
	for range config.Callers {
		store := goStore{c}
		if config.Sequential {
			session := c.Session(client.SessionConfig{})
			if err := session.Sync(ctx); err != nil { // another client has written the keys
				return nil, err
			}
			store.client = session.Client
		}
		stores = append(stores, store)
	}
	return stores, nil
}

type goStore struct{ client *client.Client }

func (s goStore) Put(ctx context.Context, key string, value []byte) error {
	return s.client.Put(ctx, key, value)
}

func (s goStore) Get(ctx context.Context, key string) ([]byte, error) {
	value, _, err := s.client.Get(ctx, key)
	return value, err
}

// libraryWarmUp is longer than [warmUp], because libraries connect and search for leaders when they first need to.
const libraryWarmUp = 150 * time.Millisecond

// prepareLibrary is like [prepareGenerator], for the side's library. The workload's connections are its callers.
func (s side) prepareLibrary(ctx context.Context, w workload, d time.Duration) (func() (turn, error), error) {
	reads, err := ReadShare(w.Mix)
	if err != nil {
		return nil, err
	}
	stores, err := s.connectLibrary(ctx, w)
	if err != nil {
		return nil, err
	}
	value := randomValue(w.ValueBytes)
	run := func(ctx context.Context, d time.Duration) (turn, error) {
		return closedLoop{callers: len(stores), exchange: func(i int) error {
			var scratch [32]byte
			key := string(appendKey(scratch[:0], rand.N(w.Keys)))
			if rand.N(100) >= reads {
				return stores[i].Put(ctx, key, value)
			}
			read, err := stores[i].Get(ctx, key)
			if err == nil && len(read) != len(value) {
				return fmt.Errorf("a read of %s returned %d bytes instead of %d", key, len(read), len(value))
			}
			return err
		}}.runFor(d)
	}
	_, err = withWatchdog(ctx, min(libraryWarmUp, d), run)
	return func() (turn, error) { return withWatchdog(ctx, d, run) }, err
}

// withWatchdog runs a turn of about d, and cancels it if it takes much longer. Some libraries wait forever, and a deadline in the
// context would change the work that they do for each command.
func withWatchdog(ctx context.Context, d time.Duration, run func(context.Context, time.Duration) (turn, error)) (turn, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(d+processes.ReplyTimeout, func() { cancel(fmt.Errorf("no reply within %v", processes.ReplyTimeout)) })
	defer watchdog.Stop()
	t, err := run(ctx, d)
	return t, errors.Join(context.Cause(ctx), err)
}

// connectLibrary returns a store for each caller of a workload.
func (s side) connectLibrary(ctx context.Context, w workload) (stores []Store, err error) {
	config := InstanceConfig{Callers: w.Connections, Sequential: s.routing == ReplicaPort, Replicas: s.replicas, TLS: s.tls, cluster: s.cluster}
	if s.instances == ManyInstances {
		config.Callers = 1
	}
	if s.cluster != nil {
		config.Peers = peerAddresses(s.cluster)
		leaders, err := s.leaderRoutes(ctx, w.Keys)
		if err != nil {
			return nil, err
		}
		for _, r := range leaders {
			config.Leaders = append(config.Leaders, r.address)
		}
	}
	for config.Number = range w.Connections / config.Callers {
		more, err := s.library.Connect(ctx, config)
		if err != nil {
			return nil, fmt.Errorf("connecting %s client %d: %w", s.library.Name, config.Number+1, err)
		}
		stores = append(stores, more...)
	}
	return stores, nil
}
