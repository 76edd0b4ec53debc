package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// A bankBackup is a backup that was taken while a [bank] worked.
type bankBackup struct {
	file         string
	acknowledged []string // the transfers that had succeeded when it began
}

// takeBackups takes one backup after the other until working ends. Each must succeed once it has reached the cluster.
func (r *round) takeBackups(working context.Context, b *bank) (backups []bankBackup) {
	dir := r.t.TempDir()
	var addresses []string
	for _, member := range r.client.Map().Members {
		addresses = append(addresses, member.Address)
	}
	for ; working.Err() == nil; sleep(working, 400*time.Millisecond) {
		one := bankBackup{file: filepath.Join(dir, fmt.Sprint(len(backups), ".rdb"))}
		b.mu.Lock()
		one.acknowledged = slices.DeleteFunc(slices.Collect(maps.Keys(b.outcomes)), func(line string) bool { return b.outcomes[line] != nil })
		b.mu.Unlock()
		switch code, _, errs := understudy(r.t, "backup", one.file, "--addr", strings.Join(addresses, ","), "--timeout", "1s"); {
		case code == exitOK:
			backups = append(backups, one)
		case !strings.HasPrefix(errs, "understudy: client: no node"):
			r.t.Errorf("seed %d: %s", r.seed, errs)
		}
	}
	return backups
}

// checkBackup has Redis load a backup. Its ledger must explain its balances, and hold the acknowledged transfers.
func (b *bank) checkBackup(ctx context.Context, backup bankBackup) {
	loaded := loadIntoRedis(b.t, backup.file)
	list := func(key string) []string { return loaded.LRange(ctx, key, 0, -1).Val() }
	var balances []string
	for _, account := range b.accounts {
		balances = append(balances, loaded.Get(ctx, account).Val())
	}
	then := &bank{t: b.t, name: b.name + " in " + filepath.Base(backup.file), outcomes: map[string]error{}, unsure: queuedJobs}
	for line, err := range b.outcomes {
		then.outcomes[line] = err
		if err == nil && !slices.Contains(backup.acknowledged, line) {
			then.outcomes[line] = errReply // it may or may not be in the backup
		}
	}
	then.checkLedger(balances, list(b.ledger))
	if done, waiting := list(b.done), list(b.waiting); len(done)+len(waiting) == 0 {
		b.t.Errorf("%s: the jobs are missing", then.name)
	} else {
		then.checkQueue(done, waiting)
	}
}

// loadIntoRedis starts a real Redis on an RDB file.
func loadIntoRedis(t *testing.T, file string) *redis.Client {
	t.Helper()
	socket := filepath.Join(filepath.Dir(file), filepath.Base(file)+".s")
	server := exec.Command("redis-server", "--port", "0", "--unixsocket", socket, "--save", "", "--dir", filepath.Dir(file), "--dbfilename", filepath.Base(file))
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	c := redis.NewClient(&redis.Options{Network: "unix", Addr: socket, MaxRetries: -1})
	t.Cleanup(func() {
		c.Close()
		_ = server.Process.Kill()
		_ = server.Wait()
	})
	for began := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		if _, err := os.Stat(socket); err == nil && c.DBSize(t.Context()).Err() == nil {
			return c
		}
		if time.Since(began) > 20*time.Second {
			t.Fatalf("Redis has not loaded %s", file)
		}
	}
}
