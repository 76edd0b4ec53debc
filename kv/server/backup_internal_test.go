package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/kv/wire"
)

func TestCapacityForBackup(t *testing.T) {
	const mib = 1 << 20
	sizes := []uint64{100 * mib, 200 * mib}
	for _, c := range []struct {
		disk   wire.DiskStatus
		memory uint64
		want   string
	}{
		{wire.DiskStatus{Capacity: 4000 * mib, Free: 1800 * mib}, 800 * mib, "<nil>"},
		{wire.DiskStatus{}, 800 * mib, "<nil>"},
		{wire.DiskStatus{Capacity: 4000 * mib, Free: 1800 * mib}, 700 * mib, "of memory, but this node can spare only 350 MiB"},
		{wire.DiskStatus{Capacity: 4000 * mib, Free: 1700 * mib}, 800 * mib, "of disk space, but this node can spare only 850 MiB"},
	} {
		if got := fmt.Sprint(checkCapacityForBackup(sizes, c.disk, c.memory)); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
