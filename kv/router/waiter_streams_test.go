package router_test

import (
	"testing"
	"time"
)

func TestEveryStreamReaderIsWoken(t *testing.T) {
	w := newQueueWorld(t, 1, true)
	w.do(eve, "XADD b 1-0 f old", "1-0")
	w.do(ann, "XREAD BLOCK 0 STREAMS b 0", "b 1-0 f old")
	w.do(ann, "XREAD STREAMS b $", "*-1")
	var readers []*redisCall
	for range 300 { // more than a line has turns
		readers = append(readers, w.start(ann, "XREAD BLOCK 0 STREAMS c b $ $"))
	}
	ahead := w.do(bob, "XREAD BLOCK 0 STREAMS b 2-0", "parked")
	newest := w.do(bob, "XREAD BLOCK 0 STREAMS f +", "parked")
	w.do(eve, "XADD b 2-0 f new", "2-0")
	for _, r := range readers {
		w.expect(time.Millisecond, r, "b 2-0 f new")
	}
	w.do(eve, "DEL b", ":1")
	w.do(eve, "RPUSH b x", ":1")
	w.expect(time.Second, ahead, "parked")
	w.do(eve, "XADD f 3-0 f v", "3-0")
	w.expect(0, newest, "f 3-0 f v")
	w.do(eve, "RENAME f b", "+OK")
	w.expect(0, ahead, "b 3-0 f v")
	w.expect(time.Second, w.do(ann, "XREAD BLOCK 500 STREAMS b $", "parked"), "nil")
	w.do(ann, "XREAD BLOCK 0 STREAMS a b $ $", "parked")
}

func TestAStreamReaderKeepsItsIDAcrossAFailover(t *testing.T) {
	w := newQueueWorld(t, 1, true)
	reader := w.do(ann, "XREAD BLOCK 0 STREAMS b $", "parked")
	w.Pause(ann)
	w.Crash(1)
	w.do(eve, "XADD b 1-0 f v", "1-0")
	w.Resume(ann)
	w.expect(5*time.Second, reader, "b 1-0 f v")
}

func TestAGroupServesItsReadersInOrder(t *testing.T) {
	w := newQueueWorld(t, 1, true)
	w.do(eve, "XGROUP CREATE b g $ MKSTREAM", "+OK")
	w.do(eve, "XGROUP CREATE b h $", "+OK")
	first := w.do(ann, "XREADGROUP GROUP g first BLOCK 0 STREAMS b >", "parked")
	second := w.do(bob, "XREADGROUP GROUP g second BLOCK 0 STREAMS b >", "parked")
	other := w.do(bob, "XREADGROUP GROUP h other BLOCK 0 STREAMS b >", "parked")
	w.do(eve, "XGROUP CREATECONSUMER b g second", ":0")
	w.do(eve, "XADD b MAXLEN 0 1-0 f gone", "1-0")
	w.Run(time.Second)
	if w.sent["Take"] > 0 {
		t.Error("a reader was woken for an entry that was removed")
	}
	w.do(eve, "XADD b 2-0 f v", "2-0")
	w.expect(0, first, "b 2-0 f v")
	w.expect(0, other, "b 2-0 f v")
	w.expect(time.Second, second, "parked")
	w.do(eve, "XGROUP SETID b g 0", "+OK")
	w.expect(0, second, "b 2-0 f v")
}

func TestAGroupReaderLearnsThatItsGroupIsGone(t *testing.T) {
	for _, command := range []string{"XGROUP DESTROY b g", "DEL b", "MSET b x", "RENAME b c", "PEXPIRE b 100"} {
		w := newQueueWorld(t, 1, true)
		w.do(bob, "BLPOP b 0", "parked")
		w.do(eve, "XGROUP CREATE b g $ MKSTREAM", "+OK")
		reader := w.do(ann, "XREADGROUP GROUP g c BLOCK 0 STREAMS b >", "parked")
		w.start(eve, command)
		want := "-UNBLOCKED the stream key no longer exists"
		if command == "XGROUP DESTROY b g" {
			want = "-NOGROUP the consumer group this client was blocked on no longer exists"
		}
		w.expect(3*time.Second, reader, want)
	}
}
