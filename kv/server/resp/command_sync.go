package resp

import (
	"context"
	"fmt"
	"io"
	"time"
)

// redis-cli --rdb asks for a backup as a replica would. It sends REPLCONF rdb-only 1 and SYNC, and skips empty lines
// until the length of the file arrives. Replication itself is not supported.

// A Backup takes a consistent backup of the cluster, and returns the RDB file with its length.
type Backup func(context.Context) (file io.ReadCloser, length int64, err error)

const (
	noReplicas = "ERR a Redis server cannot replicate this cluster; use 'understudy backup' or 'redis-cli --rdb' to copy its data"
	// keepAliveInterval is how often a client that waits for a backup gets an empty line.
	keepAliveInterval = time.Second
)

// REPLCONF option value [option value ...]
func replconf(r *request) {
	if len(r.args)%2 == 0 {
		r.fail("ERR syntax error")
		return
	}
	for rest := r.args[1:]; len(rest) > 0; rest = rest[2:] {
		switch {
		case isOneOf(rest[0], "rdb-only"):
			r.conn.options.wantsFile = string(rest[1]) == "1"
		case !isOneOf(rest[0], "capa"):
			r.fail(noReplicas)
			return
		}
	}
	r.out.OK()
}

// SYNC writes to the socket itself, which is free because the command is a barrier.
func sendBackup(r *request) {
	c, s := r.conn, r.conn.server
	switch {
	case !c.options.wantsFile || s.config.Backup == nil:
		r.fail(noReplicas)
		return
	case !c.becomeBackupClient():
		r.fail("ERR this node is already sending a backup; try again later")
		return
	}
	defer s.backupClient.CompareAndSwap(c, nil)
	file, length, err := c.awaitBackup()
	if err != nil {
		s.config.Log.Warn("cannot send a backup to a Redis client", "client", c.remoteAddr(), "error", err)
		r.fail("ERR " + err.Error())
		return
	}
	defer file.Close()
	r.closeAfter = true
	buffer := fmt.Appendf(make([]byte, 0, 256<<10), "$%d\r\n", length)
	for c.replies.write(buffer) {
		n, err := file.Read(buffer[:cap(buffer)])
		buffer = buffer[:n]
		if err == io.EOF {
			s.config.Log.Info("sent a backup to a Redis client", "client", c.remoteAddr(), "bytes", length)
		}
		if err != nil {
			return
		}
	}
}

// becomeBackupClient reports whether c may take a backup. A node sends one backup at a time, so it closes a client that has stopped
// reading the previous backup.
func (c *conn) becomeBackupClient() bool {
	s := c.server
	previous := s.backupClient.Load()
	if previous != nil {
		if !previous.replies.isBlockedFor(s.config.WriteTimeout) {
			return false
		}
		previous.disconnect(backupNeeded)
	}
	return s.backupClient.CompareAndSwap(previous, c) || s.backupClient.CompareAndSwap(nil, c)
}

// awaitBackup takes a backup, unless the client leaves or the server stops first.
func (c *conn) awaitBackup() (io.ReadCloser, int64, error) {
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		defer cancel()
		for ticks := time.Tick(keepAliveInterval); ; {
			select {
			case <-ctx.Done():
				return
			case <-c.queue.abandoned:
				return
			case <-ticks:
				if c.replies.shuttingDown.Load() || !c.replies.write([]byte("\n")) {
					return
				}
			}
		}
	}()
	defer func() { cancel(); <-stopped }()
	return c.server.config.Backup(ctx)
}
