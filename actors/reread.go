package actors

// MinRereadBytes is the length of the shortest record of which [Rereader.RereadLog] must be able to read a part.
const MinRereadBytes = 512

// A Rereader is a [Disk] whose logs need not fit in memory.
type Rereader interface {
	// ScanLog is like [Logs.OpenLog], but passes the records to visit instead of returning them. The calls happen in order
	// before the reply, possibly on another goroutine, so the actor must not touch what visit uses until then. Only the
	// reply for a corrupt log has records, and these include the visited records.
	ScanLog(log string, visit func(record []byte))
	// RereadLog reads parts of the records that an open log was given or has recovered, and replies with [LogReread]. It
	// does not verify them. It may fail if the log is removed meanwhile.
	RereadLog(log string, extents []Extent)
}

// An Extent is a part of one record. Its offset counts the bytes of all earlier records of the log.
type Extent struct {
	Offset int64
	Length int
}

// LogReread answers [Rereader.RereadLog].
type LogReread struct {
	Log  string
	Data [][]byte // one for each extent, unless Err is set
	Err  error
}
