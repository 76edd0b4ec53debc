package resp

import "github.com/understudy-kv/understudy/kv/internal/data/hyperloglog"

// PFSELFTEST
func testHyperLogLogs(r *request) {
	if err := hyperloglog.SelfTest(); err != nil {
		r.fail("TESTFAILED " + err.Error())
		return
	}
	r.out.OK()
}
