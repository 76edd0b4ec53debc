package importer_test

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/understudy-kv/understudy/kv/importer"
)

func TestDeletionsAreWritesAndExpiriesAreNot(t *testing.T) {
	deleting := func(command string) func(*testing.T, *target) {
		return func(t *testing.T, to *target) {
			from := startRedis(t)
			script := `for i = 1, 2000 do
				redis.call('SET', i, 1, 'EX', 3600)
				redis.call('HSET', 'hash', i, 1)
			end
			redis.pcall('HPEXPIRE', 'hash', 1, 'FIELDS', 1, 2000)`
			from.db(0).Eval(t.Context(), script, nil)
			// A client deletes something whenever the import asks for the replication offset.
			var deleted atomic.Int64
			client := from.db(0)
			proxy := startProxy(t, from.address, func(_, request []byte, _ net.Conn) bool {
				if bytes.Contains(request, []byte("replication")) {
					client.Do(t.Context(), append(fields(command), deleted.Add(1))...)
				}
				return true
			})
			if r, err := importOnce(t, importer.Source{Address: proxy}, to.client, importer.Once); err != nil || !r.Followed.StillWritten {
				t.Errorf("the import ended with %v and %+v", err, r.Followed)
			}
		}
	}
	runTogether(t, map[string]func(*testing.T, *target){
		"DEL":    deleting("DEL"),
		"UNLINK": deleting("UNLINK"),
		"HDEL":   deleting("HDEL hash"),
		"expiry": func(t *testing.T, to *target) {
			from := startRedis(t, "databases 32")
			script := `for i = 1, 500 do
				redis.call('SET', i, 1, 'PX', i * 20)
				redis.call('HSET', 'hash', i, 1)
				redis.pcall('HPEXPIRE', 'hash', i * 20, 'FIELDS', 1, i)
			end`
			from.db(0).Eval(t.Context(), script, nil)
			from.db(20).Eval(t.Context(), script, nil)
			follow(t, from.source(), to).switchOver()
			to.do("FLUSHALL")
			if _, err := importOnce(t, from.source(), to.client, importer.Scan); err != nil {
				t.Error(err)
			}
		},
	})
}

func TestSourcesInTroubleCanBeImported(t *testing.T) {
	runTogether(t, map[string]func(*testing.T, *target){
		"over maxmemory": func(t *testing.T, to *target) {
			from := startRedis(t)
			from.do("RPUSH ids 1 2 3")
			l := follow(t, from.source(), to)
			l.awaitSnapshot()
			l.paused.Lock()
			from.do("SORT ids BY nosort STORE sorted") // the cluster rejects BY, so the key is fetched
			from.do("CONFIG SET maxmemory 1")
			l.paused.Unlock()
			l.switchOver()
			requireCopyOf(t, from, to)
		},
		"unable to save": func(t *testing.T, to *target) {
			from := startRedis(t, "save 3600 1000")
			if err := os.Mkdir(filepath.Join(from.dir, "dump.rdb"), 0o700); err != nil {
				t.Fatal(err)
			}
			from.do("SET balance 100")
			from.do("BGSAVE")
			await(t, "the save to fail", func() bool { return from.info("rdb_last_bgsave_status") == "err" })
			if _, err := importOnce(t, from.source(), to.client, importer.Scan); err != nil {
				t.Fatal(err)
			}
			requireCopyOf(t, from, to)
		},
	})
}
