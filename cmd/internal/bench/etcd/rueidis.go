package main

import (
	"context"
	"slices"
	"time"

	"github.com/redis/rueidis"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
)

// connectRueidis connects to the leader of one partition. It skips the cluster client, whose choice of a node would slow each hit.
func connectRueidis(ctx context.Context, config bench.InstanceConfig) ([]bench.Store, error) {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: config.Leaders, TLSConfig: config.TLS, ForceSingleClient: true})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, c.Close)
	return slices.Repeat([]bench.Store{cachingStore{c}}, config.Callers), nil
}

type cachingStore struct{ client rueidis.Client }

func (s cachingStore) Put(ctx context.Context, key string, value []byte) error {
	return s.client.Do(ctx, s.client.B().Set().Key(key).Value(rueidis.BinaryString(value)).Build()).Error()
}

// Get returns the cache's own bytes, and does not copy them.
func (s cachingStore) Get(ctx context.Context, key string) ([]byte, error) {
	value, err := s.client.DoCache(ctx, s.client.B().Get().Key(key).Cache(), time.Hour).AsBytes()
	if rueidis.IsRedisNil(err) {
		return nil, nil
	}
	return value, err
}
