package table

// A Deadline is a record's entry in the expiry index.
type Deadline struct {
	At     int64 // see [Record.Due]
	Record *Record
}

func (d Deadline) before(e Deadline) bool {
	return d.At < e.At || (d.At == e.At && d.Record.Key < e.Record.Key)
}

// FirstDeadline returns the earliest deadline. The lowest key wins a tie. It reports false if the index is empty.
func (t *Table) FirstDeadline() (Deadline, bool) { return t.deadlines.Min() }

// LastDeadline is like [Table.FirstDeadline], for the latest deadline.
func (t *Table) LastDeadline() (Deadline, bool) { return t.deadlines.Max() }

// HasDeadlines reports whether [Table.FirstDeadline] would find a deadline.
func (t *Table) HasDeadlines() bool { return t.deadlines.Len() > 0 }

// VisitDue visits the records whose deadlines are before a time. The table must not change meanwhile.
func (t *Table) VisitDue(now int64, visit func(*Record)) {
	t.deadlines.Ascend(func(d Deadline) bool {
		if d.At >= now {
			return false
		}
		visit(d.Record)
		return true
	})
}

// Expiring returns the number of keys that have an expiry. Deadlines of hash fields do not count.
func (t *Table) Expiring() int { return t.expiring }

// SuspendDeadline hides a deadline from [Table.FirstDeadline]. Its record must not change until [Table.ResumeDeadline].
func (t *Table) SuspendDeadline(d Deadline) { t.deadlines.Delete(d) }

// ResumeDeadline undoes [Table.SuspendDeadline].
func (t *Table) ResumeDeadline(r *Record) { t.deadlines.ReplaceOrInsert(Deadline{r.Due(), r}) }

// removeDeadline needs no search for the earliest deadline. Keys often share a deadline, and a search would read many of them.
func (t *Table) removeDeadline(d Deadline) {
	if first, _ := t.deadlines.Min(); first == d {
		t.deadlines.DeleteMin()
	} else {
		t.deadlines.Delete(d)
	}
}
