package client_test

import (
	"context"
	"fmt"
	"log"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/client"
)

// The program reads its settings from memory, and reacts when one of them changes.
func ExampleClient_Mirror_configuration() {
	c, ctx := connect(), context.Background()
	c.MSet(ctx, map[string]string{"config:limit": "100", "config:mode": "fast"})

	m, err := c.Mirror(ctx, "config:")
	if err != nil {
		log.Fatal(err)
	}
	defer m.Close()

	s := c.Session(client.SessionConfig{})
	limit, _, err := s.GetString(ctx, "config:limit") // from memory
	fmt.Println(limit, err)

	go c.Set(ctx, "config:mode", "off") // an operator changes a setting

	for _, err := range m.Changes(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		settings, _ := s.MGet(ctx, "config:limit", "config:mode") // as they were at one moment
		if settings["config:mode"] == "off" {
			fmt.Println(settings)
			break
		}
	}
	// Output:
	// 100 <nil>
	// map[config:limit:100 config:mode:off]
}

func ExampleMirror_Changes() {
	watch := func(ctx context.Context, m *client.Mirror) error {
		for changes, err := range m.Changes(ctx) {
			if err != nil {
				return err
			}
			for _, change := range changes {
				fmt.Println(change.Key, change.Value, change.Deleted)
			}
		}
		return nil
	}
	c, ctx := connect(), context.Background()
	c.Set(ctx, "config:limit", "100")
	m, err := c.Mirror(ctx, "config:")
	if err != nil {
		log.Fatal(err)
	}
	defer m.Close()

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	fmt.Println(watch(ctx, m))
	// Output:
	// config:limit 100 false
	// context deadline exceeded
}

// Each instance of a service holds a lock whose value is its address. The client renews the lock, so it expires only if the
// instance dies.
func ExampleClient_Mirror_serviceDiscovery() {
	c, ctx := connect(), context.Background()
	register := func(name, address string) *client.Client {
		instance := another()
		if _, err := instance.Lock(ctx, "api:"+name, client.LockValue(address), client.TTL(3*time.Second)); err != nil {
			log.Fatal(err)
		}
		return instance
	}
	a, b := register("a", "10.0.0.1:80"), register("b", "10.0.0.2:80")
	defer b.Close()

	m, err := c.Mirror(ctx, "api:")
	if err != nil {
		log.Fatal(err)
	}
	defer m.Close()

	addresses := map[string]string{}
	for changes, err := range m.Changes(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		for _, change := range changes {
			if change.Deleted {
				delete(addresses, change.Key)
			} else {
				addresses[change.Key], _ = client.ParseLock(change.Value)
			}
		}
		fmt.Println(strings.Join(slices.Sorted(maps.Values(addresses)), " "))
		if len(addresses) == 1 {
			break
		}
		a.Close() // the first instance dies without releasing its lock
	}
	// Output:
	// 10.0.0.1:80 10.0.0.2:80
	// 10.0.0.2:80
}

// Candidates wait for one lock, and any program can see who holds it. Only the lock says whether a candidate may act as the leader.
func ExampleClient_Mirror_election() {
	c, ctx := connect(), context.Background()
	resign := make(chan struct{})
	defer close(resign)
	campaign := func(name string) {
		lock, err := c.Lock(ctx, "{jobs}:leader", client.LockValue(name))
		if err != nil {
			log.Fatal(err)
		}
		defer lock.Unlock(ctx)
		select {
		case <-resign:
		case <-lock.Lost():
		}
	}
	go campaign("ada")

	m, err := c.Mirror(ctx, "{jobs}:leader")
	if err != nil {
		log.Fatal(err)
	}
	defer m.Close()

	for changes, err := range m.Changes(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		if len(changes) == 0 || changes[0].Deleted {
			continue // there is no leader
		}
		leader, _ := client.ParseLock(changes[0].Value)
		fmt.Println("the leader is", leader)
		if leader == "grace" {
			break
		}
		go campaign("grace")
		resign <- struct{}{}
	}
	// Output:
	// the leader is ada
	// the leader is grace
}
