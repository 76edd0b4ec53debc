package simtest

import (
	"bytes"
	"context"
	"io"
	"time"

	"github.com/understudy-kv/understudy/actors"
	"github.com/understudy-kv/understudy/kv/router"
)

// takeBackup is the [resp.Backup] of a server. As in production, it uses a separate client. The files are in memory.
func (s *server) takeBackup(ctx context.Context) (io.ReadCloser, int64, error) {
	c, source, began := s.cluster, uint64(s.node), time.Now()
	var file []byte
	var err error
	var cancel func()
	ended := make(chan struct{})
	done := func(f []byte, failure error) {
		file, err = f, failure
		c.driver.wake(func() { close(ended) })
	}
	c.driver.post(source, func() { cancel = c.live.TakeBackup(s.backupClient(), began, done) })
	select {
	case <-ended:
	case <-ctx.Done():
		c.driver.post(source, func() { cancel() })
		<-ended
	}
	return io.NopCloser(bytes.NewReader(file)), int64(len(file)), err
}

// backupClient returns the client for the server's backups, and starts it if necessary. It must be called on the
// driver's goroutine.
func (s *server) backupClient() actors.Ref {
	if s.backups == (actors.Ref{}) {
		config := s.cluster.live.ClientConfig()
		config.Contacts = []actors.NodeID{s.node}
		s.cluster.live.AddClient(func(spawn func(string, actors.Actor) actors.Ref) {
			s.backups = spawn("client/1", router.NewActor(config))
		})
	}
	return s.backups
}
