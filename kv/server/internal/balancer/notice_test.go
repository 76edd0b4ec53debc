package balancer

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func checkFrom(host string) *http.Request { return &http.Request{RemoteAddr: host + ":4000"} }

func TestNoticeIsGivenOnlyIfSomebodyMayNeedIt(t *testing.T) {
	for _, test := range []struct {
		hasClients, isChecked bool
		want                  time.Duration
	}{{false, false, 0}, {true, false, noticeTime}, {false, true, noticeTime}} {
		synctest.Test(t, func(t *testing.T) {
			n, began := NewNotice(), time.Now()
			if test.isChecked && n.FailsCheck(checkFrom("10.0.0.9")) {
				t.Error("a check has failed before the notice")
			}
			n.Give(t.Context(), test.hasClients)
			if took := time.Since(began); took != test.want {
				t.Errorf("%+v: the notice has lasted %v", test, took)
			}
		})
	}
}

func TestThirdFailedCheckFollowsTheDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const drainTime = 200 * time.Millisecond
		n := NewNotice()
		go func() {
			n.Give(t.Context(), true)
			time.Sleep(drainTime)
			n.Drained()
		}()
		for i, check := range []struct {
			host  string
			delay time.Duration
		}{{"10.0.0.8", 0}, {"10.0.0.9", 0}, {"10.0.0.8", 0}, {"10.0.0.9", 0}, {"10.0.0.8", drainTime}, {"10.0.0.9", 0}} {
			time.Sleep(250 * time.Millisecond)
			began := time.Now()
			if failed := n.FailsCheck(checkFrom(check.host)); !failed || time.Since(began) != check.delay {
				t.Errorf("check %d: failed is %v after %v, want true after %v", i, failed, time.Since(began), check.delay)
			}
		}
	})
}
