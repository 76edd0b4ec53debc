// Package backups is the workload that takes backups as 'redis-cli --rdb' does, while clients keep changing a bank
// (bank.go). Package rdbfile decodes each backup, and check.go requires that it holds one consistent state of the bank.
package backups

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/blackbox/driver"
	"github.com/understudy-kv/understudy/cmd/internal/blackbox/workload/backups/rdbfile"
	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/sim/exempt"
)

// The history keeps the content of every backup, so a run takes only backupsPerRun of them, spread over its duration.
// It may be up to backupsInAdvance ahead of that schedule.
const backupsPerRun, backupsInAdvance = 50, 10

// abandonWithin is the time within which a client abandons a backup. It is about the duration of the shortest backups.
const abandonWithin = 20 * time.Millisecond

// Run runs the workload and checks its history. The tellers work faster during each backup, so that writes are in
// flight when the backup takes its cut.
func Run(w *driver.Workload) {
	c := w.NewClient(driver.Options{Steady: true, Protocol: 2})
	defer c.Disconnect()
	b := openBank(c)
	if b == nil {
		w.Require(false, "the bank could not be opened")
		return
	}
	tellers := []*teller{b.newTeller(w, false), b.newTeller(w, false), b.newTeller(w, false), b.newTeller(w, true)}
	var copying sync.WaitGroup
	copiers := 0
	for c.TakePause() {
		isDue := c.Now() >= w.Duration*time.Duration(len(b.backups)-backupsInAdvance)/backupsPerRun
		// A second backup is refused if it reaches the same node.
		if isDue && copiers < 2 && c.Rand.IntN(2) == 0 {
			copiers++
			copier := w.NewWaiter(driver.Options{Protocol: 2})
			w.GoIn(&copying, func() {
				b.takeOrAbandonBackup(copier)
				copiers--
			})
		}
		for _, t := range tellers {
			t.hurry(func() bool { return copiers > 0 })
		}
		c.SleepUnless(w.Pause, w.Stopped)
	}
	w.Wait(copying.Wait)
	w.Join()
	for _, t := range tellers {
		t.Disconnect()
	}
	b.takeLastBackups(c)
	final, ok := b.readBooks(c)
	if !ok {
		return
	}
	b.final = final
	w.Fail(b.check()...)
	w.Require(len(b.backups) > 1 && len(final.journals[0]) > 0, "no backup was taken while money was transferred")
}

// takeOrAbandonBackup takes a backup, unless the client leaves or is killed first. Only CLIENT KILL stops the node's
// work at once.
func (b *bank) takeOrAbandonBackup(copier *driver.Waiter) {
	defer copier.Close()
	if !copier.Identify() {
		return
	}
	var killing sync.WaitGroup
	control, choice := copier.Control, copier.Rand.IntN(6)
	if choice == 0 {
		control.GoIn(&killing, func() {
			control.Sleep(time.Duration(control.Rand.Int64N(int64(abandonWithin))))
			control.Exchange(driver.Write("CLIENT", "KILL", "ID", copier.ID))
		})
	}
	b.takeBackup(copier.Client, choice == 1)
	copier.Wait(killing.Wait)
}

// takeLastBackups requires a backup from the healed cluster, and one from each running node that has refused a backup
// because it was busy.
func (b *bank) takeLastBackups(c *driver.Client) {
	for !c.Eventually(func() bool { return b.takeBackup(c, false) }) {
		if !c.Excuses(exempt.StoppedNode, hasLeft(c, c.ConnectedTo)) {
			c.Failf(BackupsSucceed, "the healed cluster delivers no backup")
			break
		}
		c.ConnectedTo = ""
	}
	for _, node := range c.Nodes() {
		if !slices.Contains(b.busyNodes, node.Address) {
			continue
		}
		copier := c.NewClient(driver.Options{Steady: true, Protocol: 2, Address: func() string { return node.Address }})
		isSettled := func() bool {
			return b.takeBackup(copier, false) || c.Excuses(exempt.StoppedNode, copier.Failures > 0 || hasLeft(c, node.Address))
		}
		if !c.Eventually(isSettled) {
			c.Failf(BackupsSucceed, "%s delivers no backup, although the cluster is healed", node.Address)
		}
	}
}

// hasLeft reports whether an address belongs to a former node. A slow move can remove a node long after the faults have ended.
func hasLeft(c *driver.Client, address string) bool {
	return address != "" && !slices.ContainsFunc(c.Nodes(), func(n driver.Node) bool { return n.Address == address })
}

// hurry runs one operation in the background, and a few more while a condition holds. It does nothing if the teller is
// still busy.
func (t *teller) hurry(condition func() bool) {
	const maxOperations = 4
	if t.busy {
		return
	}
	t.busy = true
	t.GoIn(&t.Running, func() {
		for i := 0; i == 0 || (i < maxOperations && condition()); i++ {
			t.Sleep(time.Duration(t.Rand.Int64N(int64(time.Millisecond) << t.Rand.IntN(6))))
			t.operate()
		}
		t.busy = false
	})
}

// takeBackup asks a node for a backup, and adds it to the history. An impatient client leaves early. It reports whether
// the node sent a file.
func (b *bank) takeBackup(c *driver.Client, impatient bool) bool {
	defer c.Disconnect()
	if !c.Do(driver.Read("REPLCONF", "rdb-only", 1)).OK() {
		return false
	}
	call := driver.Call{Workload: c.Workload.Name, Client: c.Name, Command: "SYNC", Began: c.Now(), Outcome: driver.Refused, Error: driver.ConnectionLost}
	defer func() {
		call.Ended = c.Now()
		c.Record(call)
	}()
	if !c.Transmit(driver.Encode([]driver.Command{driver.Read("SYNC")})) {
		return false
	}
	due, patience := c.Now()+c.Patience(0), c.Patience(c.Conditions.SnapshotTime(maxTransfers))
	if impatient {
		patience = time.Duration(c.Rand.Int64N(int64(abandonWithin)))
	}
	var file []byte
	var refusal string
	var err error
	endedBefore := b.ended
	b.begun++
	c.Wait(func() {
		_ = c.Conn.SetReadDeadline(time.Now().Add(patience)) // a closed connection fails the read as well
		file, refusal, err = receiveBackup(c.In)
	})
	b.ended++
	if delay := c.Now() - due; err == nil && delay > 0 && !excusesDelay(c, delay, b.begun > endedBefore+1) {
		c.Failf(BackupsSucceed, "%s took %v to answer SYNC", c.ConnectedTo, c.Now()-call.Began)
	}
	switch {
	case err != nil:
		if !impatient && errors.Is(err, os.ErrDeadlineExceeded) {
			c.Failf(BackupsSucceed, "%s has not sent a backup, although the cluster is healed", c.ConnectedTo)
		}
		return false
	case refusal != "":
		call.Error = driver.ErrorCode(reply.Value{Text: []byte(refusal)})
		beganInFaults := c.HealedAt == 0 || call.Began < c.HealedAt
		hitByFault := c.Conditions.FailingFiles && beganInFaults && strings.Contains(refusal, spoolFile)
		if !isBackupRefusal(refusal, c.Now()-call.Began) && !c.Excuses(exempt.FailingSpoolFiles, hitByFault) {
			c.Failf(BackupsSucceed, "SYNC returned %s", driver.Shorten(refusal))
		}
		if strings.Contains(refusal, busyWithBackup) {
			b.busyNodes = append(b.busyNodes, c.ConnectedTo)
		}
		return false
	}
	call.Outcome, call.Error = driver.Succeeded, ""
	c.Report.Succeeded[call.Command]++
	b.addBackup(c, file, driver.Timing{Outcome: driver.Succeeded, Began: call.Began, Ended: c.Now()})
	return true
}

// maxTransfers is how many transfers can share a leader's snapshot rate: two backups, and the snapshot for a replica.
const maxTransfers = 3

// excusesDelay reports whether a backup may have exceeded the usual patience by so much. A backup has no time limit while it makes
// progress (docs/operate/backup.md).
func excusesDelay(c *driver.Client, delay time.Duration, overlapped bool) bool {
	transfers := 1
	if overlapped {
		transfers++
	}
	if !c.Conditions.Calm {
		transfers++
	}
	return c.Excuses(exempt.SlowSnapshots, delay <= c.Conditions.SnapshotTime(1)) ||
		c.Excuses(exempt.SharedSnapshotRate, delay <= c.Conditions.SnapshotTime(transfers))
}

// receiveBackup reads the answer to SYNC. Empty lines keep the connection alive until a file or an error follows.
func receiveBackup(in *bufio.Reader) (file []byte, refusal string, err error) {
	line := "\n"
	for line == "\n" && err == nil {
		line, err = in.ReadString('\n')
	}
	if err != nil {
		return nil, "", err
	}
	digits, isFile := strings.CutPrefix(strings.TrimSpace(line), "$")
	length, err := strconv.ParseInt(digits, 10, 64)
	if !isFile || err != nil {
		return nil, strings.TrimPrefix(strings.TrimRight(line, "\r\n"), "-"), nil
	}
	var received bytes.Buffer
	_, err = io.CopyN(&received, in, length)
	return received.Bytes(), "", err
}

// These are parts of the errors with which a node refuses a backup.
const (
	busyWithBackup     = "already sending a backup"
	spoolFile          = ".understudy-spool-"
	stoppedBackup      = "context canceled" // the node is shutting down
	disconnectedBackup = "client: no node"  // the node cannot reach its own peer port, or has no map yet
)

// isBackupRefusal reports whether docs/operate/backup.md allows an error that arrives after the given time.
func isBackupRefusal(text string, after time.Duration) bool {
	const shortestStall = 45 * time.Second // the stall timeout of a minute, measured by a fast clock
	for _, allowed := range []string{busyWithBackup, stoppedBackup, disconnectedBackup, "LOADING"} {
		if strings.Contains(text, allowed) {
			return true
		}
	}
	return strings.Contains(text, "made no progress") && after > shortestStall
}

func (b *bank) addBackup(c *driver.Client, file []byte, at driver.Timing) {
	name := fmt.Sprintf("the backup that began at %v", at.Began)
	keys, err := rdbfile.Decode(file)
	if err != nil {
		c.Failf(BackupsAreCuts, "%s is not a valid file: %v", name, err)
		return
	}
	books := b.books(name, at, func(key string) []string { return keys[rdbfile.Key{Name: key}].Words })
	books.fixtures = map[rdbfile.Key]rdbfile.Value{}
	for key := range b.fixtures {
		books.fixtures[key] = keys[key]
	}
	b.backups = append(b.backups, books)
}
