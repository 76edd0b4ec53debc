package tuning

import (
	"testing"
	"testing/fstest"
)

func TestHighLimit(t *testing.T) {
	type limits = map[string]string
	for _, c := range []struct {
		name, groups, mountRoot string
		limits                  limits
		want                    int64
	}{
		{"a service", "0::/system.slice/a.service\n", "/", limits{"/system.slice/a.service": "500\n", "/system.slice": "max\n"}, 500},
		{"a lower parent", "0::/system.slice/a.service\n", "/", limits{"/system.slice/a.service": "500\n", "/system.slice": "400\n"}, 400},
		{"a container with a namespace", "0::/\n", "/", limits{"": "300\n"}, 300},
		{"a container without one", "0::/docker/abc\n", "/docker/abc", limits{"": "300\n"}, 300},
		{"another group is mounted", "0::/docker/abcd\n", "/docker/abc", limits{"": "300\n"}, 0},
		{"outside the namespace", "0::/../other\n", "/", limits{"": "300\n"}, 0},
		{"no limit", "0::/a\n", "/", limits{"/a": "max\n"}, 0},
		{"only version 1", "10:memory:/a\n", "/", limits{"/a": "300\n"}, 0},
	} {
		root := fstest.MapFS{
			"proc/self/cgroup":    {Data: []byte(c.groups)},
			"proc/self/mountinfo": {Data: []byte("22 1 0:5 / /proc rw - proc proc rw\n30 22 0:26 " + c.mountRoot + " /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")},
		}
		for group, text := range c.limits {
			root["sys/fs/cgroup"+group+"/memory.high"] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := highLimit(root); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
