package disk

import (
	"os"
	"reflect"
)

// abandon closes the files of a failed writer without syncing them, because a second sync could report success for data
// that the first one lost. The process may outlive the node, so the files must not stay open.
//
// The wal library closes its file only after a successful sync, so abandon uses reflection to close the file directly.
// If a [WALWrapper] has wrapped the log, closing it is the wrapper's responsibility.
func (w *writer) abandon() {
	log, unwrapped := w.wal.(recyclingWAL)
	if !unwrapped {
		return
	}
	if field := reflect.ValueOf(log.Log).Elem().FieldByName("sfile"); field.IsValid() && field.Type() == reflect.TypeFor[*os.File]() {
		_ = (*os.File)(field.UnsafePointer()).Close()
	}
	if w.tail != nil {
		_ = w.tail.Close()
	}
}
