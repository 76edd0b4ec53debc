package main

import (
	"strings"
	"testing"

	"github.com/understudy-kv/understudy/cmd/internal/cli"
)

func TestBadAddresses(t *testing.T) {
	const good = "1=10.0.0.1:7100/10.0.0.1:7000"
	members := func(text string) []string {
		return []string{"serve", "--node", "1", "--data-dir", "d", "--members", text}
	}
	for _, c := range []struct {
		args []string
		want string
	}{
		{members("1=::1:7100/[::1]:7000"), `member 1: "::1:7100" has an IPv6 address without brackets: write [::1]:7100`},
		{members(good + ",2=fd00::2/[fd00::2]:7000"), `member 2: "fd00::2" has an IPv6 address without brackets: write [fd00::2]:7100`},
		{members(good + ",2=[fd00::2]/[fd00::2]:7000"), `member 2: "[fd00::2]" has no port: write [fd00::2]:7100`},
		{members(good + ",2=10.0.0.2/10.0.0.2:7000"), `member 2: "10.0.0.2" has no port: write 10.0.0.2:7100`},
		{members(good + ",2=10.0.0.2:7100/10.0.0.2:"), `member 2: "10.0.0.2:" has no port: write 10.0.0.2:7000`},
		{members(good + ",2=b:7100/b:99999"), `member 2: "b:99999": the port must be a number from 1 to 65535, such as 7000`},
		{members(good + ",2=b:0/b:7000"), `"b:0": the port must be a number from 1 to 65535, such as 7100`},
		{members(good + ",2=b:http/b:7000"), `"b:http": the port must be a number`},
		{members(good + ",2=b:-1/b:7000"), `"b:-1": the port must be a number`},
		{members(good + ",2=:7100/:7000"), `member 2: ":7100" has no host: use an address that other machines can reach`},
		{members(good + ",2=10.0.0.256:7100/b:7000"), "10.0.0.256 is not an IP address"},
		{members(good + ",2=b c:7100/b:7000"), "with commas between addresses"},
		{members(good + ",2=b@c:7100/b:7000"), `"@" is not allowed in a host name`},
		{members("1=tcp://10.0.0.1:7100/redis://10.0.0.1:7000"), "contains a URL scheme: write " + good},
		{members(good + ";2=b:7100/b:7000"), "separate members with commas"},
		{members(good + " 2=b:7100/b:7000"), "separate members with commas"},
		{members(good + "\n2=b:7100/b:7000"), "separate members with commas"},
		{members(good + ",1=b:7100/b:7000"), "two members have ID 1"},
		{members(good + ",2=10.0.0.1:7100/b:7000"), "members 1 and 2 both use 10.0.0.1:7100"},
		{members("1=A:7100/a:7000,2=b:7100/a.:7000"), "members 1 and 2 both use a.:7000"},
		{members("1=a:7100/a:7100"), "member 1 uses a:7100 as both its peer and Redis address: use different ports"},
		{members("1=a:7100,a:7000"), "is not of the form ID=ADDRESS/REDIS"},
		{members("0=a:7100/a:7000"), "is not of the form ID=ADDRESS/REDIS"},
		{members("１＝10.0.0.1：7100／10.0.0.1：7000"), "which only looks like plain text: write " + good},
		{members("1=10.0.0.1:7100/10.0.0.1:7000\u200b"), "which only looks like plain text: write " + good},
		{members("“" + good + "”"), "write " + good},
		{members(`"` + good + `"`), "contains quotation marks: write " + good},
		{members("1=bücher:7100/b:7000"), "host names must be ASCII"},
		{append(members(good), "--listen", "0.0.0.0"), `--listen: "0.0.0.0" has no port: write 0.0.0.0:7100`},
		{append(members(good), "--listen", "7100"), `--listen: "7100" is not of the form host:port`},
		{append(members(good), "--listen-redis", "::7000"), `--listen-redis: "::7000" has an IPv6 address without brackets: write [::]:7000`},
		{append(members(good), "--listen", "*:7100"), "to use all interfaces, write only :7100"},
		{append(members(good), "--listen-redis", ":70000"), "the port must be a number from 1 to 65535, such as 7000"},
		{[]string{"status", "--addr", "localhost"}, `--addr: "localhost" has no port: write localhost:7100`},
		{[]string{"get", "k", "--addr", "redis://user:secret@db1:7000/0"}, "is a URL: write only db1:7000"},
		{[]string{"get", "k", "--addr", "a:7100;b:7100"}, "with commas between addresses"},
		{[]string{"get", "k", "--addr", "a:7100 b:7100"}, "with commas between addresses"},
		{[]string{"ready", "--addr", ""}, "--addr is empty"},
		{[]string{"get", "k", "--addr", " "}, "--addr is empty: specify a node, such as 127.0.0.1:7100"},
		{[]string{"bench", "--addr", "localhost:redis"}, "such as 7000"},
	} {
		code, _, errs := understudy(t, c.args...)
		if code != cli.ExitUsage || !strings.Contains(errs, c.want) {
			t.Errorf("%q: exit code %d, %q; want 2 and %q", c.args, code, errs, c.want)
		}
	}
}
