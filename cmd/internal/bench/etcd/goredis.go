package main

import (
	"context"
	"errors"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/understudy-kv/understudy/cmd/internal/bench"
)

// connectGoRedis gives each caller a connection in the pool. It uses the cluster client only if the keys have several leaders.
func connectGoRedis(ctx context.Context, config bench.InstanceConfig) ([]bench.Store, error) {
	addresses := config.Leaders
	if config.Sequential {
		addresses = []string{config.Replicas[config.Number%len(config.Replicas)]}
	}
	c := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: addresses, PoolSize: config.Callers, TLSConfig: config.TLS})
	context.AfterFunc(ctx, func() { c.Close() })
	return slices.Repeat([]bench.Store{redisStore{c}}, config.Callers), nil
}

type redisStore struct{ client redis.UniversalClient }

func (s redisStore) Put(ctx context.Context, key string, value []byte) error {
	return s.client.Set(ctx, key, value, 0).Err()
}

func (s redisStore) Get(ctx context.Context, key string) ([]byte, error) {
	value, err := s.client.Get(ctx, key).Bytes()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	return value, err
}
