package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/sim/check"
)

func TestCalloutsOfStaleReads(t *testing.T) {
	const commit, answer, received = 1, 2, 3 // rows
	var (
		seen     = call{checked: "set x old", key: []byte("x"), writes: true, outcome: Answered, stamp: 10}
		write    = call{checked: "set x new", key: []byte("x"), writes: true, outcome: Answered, stamp: 20}
		other    = call{checked: "set y", key: []byte("y"), writes: true, outcome: Answered, stamp: 30}
		read     = call{checked: "get x", key: []byte("x"), outcome: Answered, stamp: 10, begun: 150, ended: 250}
		early    = call{checked: "early get x", key: []byte("x"), outcome: Answered, stamp: 10, begun: 50, ended: 250}
		retried  = call{checked: "retried get x", key: []byte("x"), outcome: Answered, stamp: 10, begun: 50, ended: 250, told: received}
		session  = call{checked: "session get x", key: []byte("x"), outcome: Answered, stamp: 10, begun: 150, ended: 250, inSession: true}
		ofServer = check.About{Group: 1, Missed: 30}
		ofClient = check.About{Group: 1, Missed: 30, Key: "x", Asked: session.checked, Called: 150}
	)
	for _, c := range []struct {
		about check.About
		calls []call
		want  string
	}{
		{ofServer, []call{seen, write, other, early, session, read}, "missed write: set x new; stale read: get x"},
		{ofServer, []call{seen, other, early, retried}, "missed write: set y; stale read: retried get x"},
		{ofServer, []call{seen, read}, "missed entry: row 1; stale read: get x"},
		{ofServer, []call{seen, write, other, early}, "missed write: set y; stale answer: row 2"},
		{ofClient, []call{seen, write, other, read, session}, "missed write: set x new; stale read: session get x"},
		{ofClient, []call{seen, other, session}, "missed entry: row 1; stale read: session get x"},
		{check.About{Asked: read.checked}, []call{write, read}, "wrong answer: get x"},
		{check.About{Group: 1}, []call{write, read}, ""},
	} {
		r := NewRecorder()
		r.rows.list = []row{commit: {at: 100, group: 1, stamp: 30}, answer: {at: 200}, received: {at: 250, cause: answer}}
		r.calls.list = c.calls
		var got []string
		for _, one := range r.callouts(c.about, 200, answer) {
			subject := fmt.Sprint("row ", one.Row)
			if one.Call != nil {
				subject = c.calls[*one.Call].checked
			}
			got = append(got, one.Label+": "+subject)
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
