package applications

import (
	"strings"
	"testing"
)

func TestEventsMustLeadFromMasterToMaster(t *testing.T) {
	var trail eventTrail
	for _, event := range [][3]string{
		{"+sdown", "master mymaster a 1", ""},
		{"+odown", "master mymaster a 1 #quorum 2/2", ""},
		{"+new-epoch", "7", ""},
		{"+switch-master", "mymaster a 1 b 1", ""},
		{"+slave", "slave a:1 a 1 @ mymaster b 1", ""},
		{"news", "hello", "not a Sentinel event"},
		{"+switch-master", "mymaster a 1 c 1", "contradicts"},
		{"-sdown", "sentinel id a 2 @ mymaster b 1", "contradicts"},
	} {
		if got := trail.add(event[0], event[1]); (got == "") != (event[2] == "") || !strings.Contains(got, event[2]) {
			t.Errorf("%q: %q", event, got)
		}
	}
}
