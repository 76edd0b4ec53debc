package lua

import (
	"fmt"
	"testing"

	"github.com/understudy-kv/understudy/kv/reply"
)

// These scripts cross the sizes at which tables, buffers and pools change their form. The hash was recorded with
// an interpreter that has no pools.
func TestOutcomesAroundThePoolsNeverChange(t *testing.T) {
	var scripts []string
	for _, n := range []int{3, 9, 16, 17, 70, 140, 600, 1400, 5} {
		for _, script := range []string{
			`local t, r = {}, {}
			 for i = 1, 3 * n do t['k' .. i % n] = i t[n - i % n] = i t['k' .. (i * 7) % n] = nil t[i % 5 == 0] = i end
			 for k, v in pairs(t) do r[#r + 1] = tostring(k) .. v end return {#t, r}`,
			`local t = {} for i = 1, n do t['k' .. i] = i end for i = 1, n do t[i] = t['k' .. i] t['k' .. i - 1] = nil end
			 for i = 1, n do t['x' .. i] = i t['x' .. i - 2] = nil end return cmsgpack.pack(t)`,
			`local t = {} for i = 1, n do local a, b = {i}, 'v' .. i t[i] = function() return b .. a[1] end end
			 for i = 1, n do t[i] = t[i]() end return {table.concat(t, ','), cjson.decode(cjson.encode(t))}`,
			`local t = {} for i = 1, n do t[i] = setmetatable({i, x = getmetatable({})}, {}) end return {#t, next({}), t[n]}`,
			`local s = ('x'):rep(n) return {s:upper(), s:gsub('x', '%0y'), ('%s:%5d:%d'):format(s, n, -n), redis.call('echo', s .. n)}`,
		} {
			scripts = append(scripts, fmt.Sprintf("local n = %d %s", n, script))
		}
	}
	checkOutcomes(t, scripts, SecondEdition, "3fad69e1656422ec276aada405400d76de2656e1")
}

func TestRunsReuseTheirObjects(t *testing.T) {
	script, err := Compile([]byte(`local key = KEYS[1] .. ':' .. 1
		local function get(field) return redis.call('echo', key, ('%s:%d'):format(field, 2)) end
		return {get('a'), cjson.encode(cmsgpack.unpack(cmsgpack.pack{1, 2, x = get('b')}))}`), ThirdEdition, nil)
	if err != nil {
		t.Fatal(err)
	}
	var m Machine
	var out reply.Writer
	host, keys := &testHost{budget: testBudget}, [][]byte{[]byte("key")}
	allocations := testing.AllocsPerRun(100, func() {
		out.Buf = out.Buf[:0]
		err = m.Run(script, host, keys, nil, &out)
	})
	if err != nil || allocations >= 1 {
		t.Errorf("got %v with %v allocations in each run", err, allocations)
	}
}
