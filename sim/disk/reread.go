package disk

import (
	"bytes"
	"fmt"

	"github.com/understudy-kv/understudy/actors"
)

var _ actors.Rereader = (*handle)(nil)

// ScanLog implements [actors.Rereader].
func (h *handle) ScanLog(name string, visit func(record []byte)) {
	scanner := handle{disk: h.disk, post: func(m actors.Message) {
		opened := m.(actors.LogOpened)
		if opened.Err == nil {
			for _, record := range opened.Records {
				visit(record)
			}
			opened.Records, opened.Scanned = nil, len(opened.Records)
		}
		h.post(opened)
	}}
	scanner.OpenLog(name)
}

// RereadLog implements [actors.Rereader]. It reads the model's records even if the disk has a backing.
func (h *handle) RereadLog(name string, extents []actors.Extent) {
	d, length := h.disk, 0
	for _, e := range extents {
		length += e.Length
	}
	d.laterOpened(d.pace(length), func() {
		answer := actors.LogReread{Log: name}
		if l := d.logs[name]; l != nil && l.open {
			answer.Data = l.reread(extents)
		} else {
			answer.Err = failed(name, ErrNotOpen)
		}
		h.post(answer)
	})
}

func (l *log) reread(extents []actors.Extent) (data [][]byte) {
	i, start := 0, int64(0) // a record and its offset
	for _, e := range extents {
		if e.Offset < start {
			i, start = 0, 0
		}
		for i < len(l.records) && start+int64(len(l.records[i].data)) <= e.Offset {
			i, start = i+1, start+int64(len(l.records[i].data))
		}
		from := int(e.Offset - start)
		if i == len(l.records) || from+e.Length > len(l.records[i].data) {
			panic(fmt.Sprintf("log %s has no record with %d bytes at offset %d", l.name, e.Length, e.Offset))
		}
		data = append(data, bytes.Clone(l.records[i].data[from:from+e.Length]))
	}
	return data
}
