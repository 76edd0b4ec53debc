package resp

import (
	"strconv"

	"github.com/understudy-kv/understudy/kv/reply"
	"github.com/understudy-kv/understudy/kv/store"
	"github.com/understudy-kv/understudy/ring"
)

// In a cluster with one partition, a command about a whole database can be a direct read too, if one short operation answers it.

// A keyspaceRead describes that operation for one command.
type keyspaceRead struct {
	// op reports false if the arguments need the normal route.
	op func(args [][]byte, layout ring.Layout) (store.Op, bool)
	// render reports false, and writes nothing, if the result is not the whole answer.
	render func(w *reply.Writer, result *store.Result, layout ring.Layout) bool
}

// maxDirectKeys is the longest page of keys that is likely to fit into a short read.
const maxDirectKeys = 256

var keyspaceReads = map[string]*keyspaceRead{
	"dbsize": {
		op: func([][]byte, ring.Layout) (store.Op, bool) { return store.Op{Kind: store.Size}, true },
		render: func(w *reply.Writer, result *store.Result, _ ring.Layout) bool {
			w.Integer(result.Number)
			return true
		},
	},
	"randomkey": {
		op: func([][]byte, ring.Layout) (store.Op, bool) { return store.Op{Kind: store.RandomKey}, true },
		render: func(w *reply.Writer, result *store.Result, _ ring.Layout) bool {
			w.Value(result.Value)
			return true
		},
	},
	"keys": {op: directKeysOp, render: renderDirectKeys},
	"scan": {op: directScanOp, render: renderDirectScan},
}

func directKeysOp(args [][]byte, _ ring.Layout) (store.Op, bool) {
	op := store.Op{Kind: store.Scan}
	setPattern(&op, args[1])
	return op, true
}

func renderDirectKeys(w *reply.Writer, result *store.Result, _ ring.Layout) bool {
	if result.Next == nil {
		renderList(w, result.Keys)
	}
	return result.Next == nil
}

func directScanOp(args [][]byte, layout ring.Layout) (store.Op, bool) {
	op := store.Op{Kind: store.Scan, Limit: defaultScanCount}
	cursor, err := strconv.ParseUint(string(args[1]), 10, 64)
	problem := parseScanOptions(&op, args[2:])
	var partition int
	partition, op.Cursor = store.ParseLayoutCursor(cursor, layout)
	return op, err == nil && problem == "" && partition == 0 && op.End == nil && op.Limit <= store.MaxScanKeys
}

func renderDirectScan(w *reply.Writer, result *store.Result, layout ring.Layout) bool {
	switch {
	case result.Next == nil:
		renderPage(w, 0, result.Keys)
	case result.ExtraKeys() > 0:
		return false
	default:
		renderPage(w, store.LayoutCursor(layout, 0, result.Next), result.Keys)
	}
	return true
}

// readKeyspaceDirectly is [conn.readDirectly] for a command with a [keyspaceRead].
func (c *conn) readKeyspaceDirectly(cmd admitted) bool {
	d, read := &c.direct, cmd.spec.keyspaceRead
	if !d.readsKeyspace || d.pending != 0 || c.server.memory.isScarce() {
		return false
	}
	op, ok := read.op(cmd.args, d.layout)
	maxKeys := c.server.config.Scale.Count(maxDirectKeys)
	if op.Kind == store.Scan && op.Limit == 0 {
		op.Limit = maxKeys
	}
	if !ok || op.Limit > maxKeys || !c.beginDirectRead(0) {
		return false
	}
	op.DB = c.options.db
	d.read.Ops, d.read.Assumes = append(d.read.Ops, op), d.layout.Number+1
	began := d.startTimer()
	if !c.server.config.ReadDirect(0, &d.read) {
		return d.read.NeedsConfirmation() && c.confirm(0) && c.readKeyspaceDirectly(cmd)
	}
	if !read.render(&d.out, &d.read.Results[0], d.layout) {
		return false
	}
	d.confirmer.served++
	c.timeDirectRead(cmd, began)
	c.countDirectRead(cmd)
	c.endDirectRead()
	return true
}
