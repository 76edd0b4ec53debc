package bench

import (
	"context"
	"crypto/sha1"
	"fmt"
	"io"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/kv/reply"
)

// publishingLoads is the group of rows in which scripts publish to channels that have subscribers.
const publishingLoads = "publish"

// The mixes of that group. Each script writes key:N, and publishes the value.
const (
	notifyMix   = "notify"   // the script discards the number of receivers
	countMix    = "count"    // the script uses that number, and computes the channel's name from its key
	sequenceMix = "sequence" // the same, but the name comes from a counter, so it cannot be predicted
)

// subscribedChannels is the number of channels changed:key:N that have a subscriber.
const subscribedChannels = 10_000

var publishingScripts = map[string]string{
	notifyMix: `redis.call('SET', KEYS[1], ARGV[1])
redis.call('PUBLISH', 'changed:' .. KEYS[1], ARGV[1])`,
	countMix: `redis.call('SET', KEYS[1], ARGV[1])
local receivers = redis.call('PUBLISH', 'changed:' .. KEYS[1], ARGV[1])
return receivers`,
	sequenceMix: fmt.Sprintf(`redis.call('SET', KEYS[1], ARGV[1])
local n = redis.call('INCRBY', '{' .. KEYS[1] .. '}:sequence', 7) + string.sub(KEYS[1], 5)
local receivers = redis.call('PUBLISH', 'changed:key:' .. n %% %d, ARGV[1])
return receivers`, subscribedChannels),
}

// publishingCall returns the encoded call of a mix's script, without its key and its value.
func publishingCall(mix string) []byte {
	hash := fmt.Sprintf("%x", sha1.Sum([]byte(publishingScripts[mix])))
	return appendWords(processes.AppendHeader(nil, '*', 5), "EVALSHA", hash, "1")
}

// subscribe divides the channels among one connection to each node. The connections discard their messages until ctx ends.
func (t *target) subscribe(ctx context.Context) error {
	for i, address := range t.addresses {
		c, err := processes.DialAs(ctx, address, t.tls, t.password)
		if err != nil {
			return err
		}
		command := []string{"SUBSCRIBE"}
		for n := i; n < subscribedChannels; n += len(t.addresses) {
			command = append(command, "changed:"+string(appendKey(nil, n)))
		}
		if _, err := c.Write(commandOf(command...)); err != nil {
			return err
		}
		for range command[1:] {
			if v, err := reply.Read(c.Replies); err != nil || !v.IsAggregate() {
				return fmt.Errorf("subscribing: %w", c.Refusal(v, err))
			}
		}
		if err := c.SetDeadline(time.Time{}); err != nil {
			return err
		}
		go func() { _, _ = io.Copy(io.Discard, c.Conn) }() // it ends when the connection is closed
	}
	return nil
}
