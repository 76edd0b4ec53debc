package gate

import (
	"slices"
	"strconv"

	"github.com/understudy-kv/understudy/kv/collection"
	"github.com/understudy-kv/understudy/kv/internal/access/acl"
	"github.com/understudy-kv/understudy/kv/internal/access/category"
	"github.com/understudy-kv/understudy/kv/redis"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/raft/message"
)

// A waiter learns when a key gets an element, and holds up the waiters behind it. A user may therefore wait only where a blocking
// command could take the element, and for a lock only where SET could create the key.

var selectCommand = &redis.Command{Name: "select", Flags: redis.Fast, Categories: category.Connection}

// rebuildWait returns the permitted part of a waiter's request, or the answer.
func (c *Conn) rebuildWait(receiver string, w *message.Wait, body []byte) (*message.Wait, *message.Response) {
	if c.waitsAs == nil {
		c.waitsAs = map[string]*user{}
	}
	switch w.Step {
	case message.Leave:
		return &message.Wait{Step: w.Step, Waiter: w.Waiter}, nil
	case message.Renew:
		if c.waitsAs[receiver] != c.user { // without a registration, the client sends all its waiters again
			c.waitsAs[receiver] = c.user
			return nil, &message.Response{Outcome: message.Parked}
		}
		return &message.Wait{Step: w.Step, Waiters: w.Waiters}, nil
	case message.Join, message.Try, message.Take:
		if denial := c.checkBlockingCommand(body); denial.Reason != 0 {
			c.reportDenial(denial)
			return nil, denied("%s", denial.Reply())
		}
		if answer := c.checkWait(w); answer != nil {
			return nil, answer
		}
		return &message.Wait{
			Step: w.Step, Waiter: w.Waiter, Keys: w.Keys, Type: w.Type, Conditions: w.Conditions, Place: w.Place, Rank: w.Rank,
		}, nil
	}
	return nil, denied("ERR %v is not supported", w.Step)
}

// checkBlockingCommand checks the command that a waiter's request may carry, so that a denial comes early and names that command.
// The boundary does not depend on it, because lines and pops have their own checks.
func (c *Conn) checkBlockingCommand(body []byte) acl.Denial {
	if len(body) > shortBytes {
		return acl.Denial{}
	}
	command, err := store.DecodeCommand(body)
	if err != nil || len(command.Ops) != 1 {
		return acl.Denial{}
	}
	args := command.Ops[0].Args
	if row := redis.Lookup(args); row != nil {
		return c.user.Rules.Check(row, args)
	}
	return acl.Denial{}
}

func (c *Conn) checkWait(w *message.Wait) *message.Response {
	conditions := 0
	if collection.Type(w.Type) == collection.StreamType {
		conditions = len(w.Keys)
	}
	if len(w.Keys) == 0 || len(w.Conditions) != conditions || slices.Contains(w.Conditions, "") {
		return denied("ERR malformed waiter")
	}
	for i, qualified := range w.Keys {
		if denial := c.checkLine(qualified, blockingCommands(w, i)); denial.Reason != 0 {
			c.reportDenial(denial)
			return denied("%s", denial.Reply())
		}
	}
	return nil
}

// blockingCommands returns the commands that wait as w does at its key i.
func blockingCommands(w *message.Wait, i int) []string {
	switch collection.Type(w.Type) {
	case collection.None: // it waits for a lock
		return []string{"set"}
	case collection.ListType:
		return []string{"blpop", "brpop", "blmove", "brpoplpush", "blmpop"}
	case collection.SortedSetType:
		return []string{"bzpopmin", "bzpopmax", "bzmpop"}
	case collection.StreamType:
		// Only the consumers of a group are woken if the stream is missing.
		if redis.Available(nil, w.Conditions[i], 1) > 0 {
			return []string{"xreadgroup"}
		}
		return []string{"xread"}
	}
	return nil
}

// checkLine returns why none of the commands is permitted for a [store.QualifiedKey].
func (c *Conn) checkLine(qualified string, commands []string) acl.Denial {
	db, key := store.SplitKey(qualified)
	if len(commands) == 0 || len(key) > store.MaxKeyBytes || store.QualifiedKey(db, key) != qualified {
		return acl.Denial{Reason: acl.Key, Object: key}
	}
	if db != 0 {
		if denial := c.user.Rules.Check(selectCommand, [][]byte{nil, strconv.AppendUint(nil, uint64(db), 10)}); denial.Reason != 0 {
			return denial
		}
	}
	var closest acl.Denial
	for _, name := range commands {
		denial := c.user.Rules.CheckKey(redis.Find([][]byte{[]byte(name)}), []byte(key))
		if denial.Reason == 0 {
			return denial
		}
		if denial.Reason > closest.Reason {
			closest = denial
		}
	}
	return closest
}
