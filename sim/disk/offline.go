package disk

import "github.com/understudy-kv/understudy/actors"

// Offline gives direct access to a disk's files, as a process has before its actors start. Its calls take no simulated
// time.
type Offline struct{ disk *Disk }

// Offline returns the files of d. The disk must have no pending operations.
func (d *Disk) Offline() Offline { return Offline{d} }

// List returns the names of the sealed files.
func (o Offline) List() ([]string, error) { return o.disk.Files(), nil }

// Logs returns the names of the logs.
func (o Offline) Logs() []string { return o.disk.Logs() }

// ReadLog returns what opening a log would return, and changes nothing. The log must exist.
func (o Offline) ReadLog(name string) actors.LogOpened {
	records, holes := o.disk.logs[name].intact()
	m := actors.LogOpened{Log: name, Records: records, Holes: holes}
	if len(holes) > 0 {
		m.Err = failed(name, actors.ErrCorrupt)
	}
	return m
}

// Read returns a piece of a sealed file. It does not consume a failure that [Disk.FailRead] has requested, so an actor
// still sees that failure.
func (o Offline) Read(name string, piece int) actors.FileRead {
	d := o.disk
	failures := d.failRead
	d.failRead = 0
	defer func() { d.failRead = failures }()
	return d.compareRead(d.read(name, piece))
}

// Write adds a piece to a file that is not sealed.
func (o Offline) Write(name string, piece []byte) (pieces int, err error) {
	return o.disk.write(name, piece)
}

// Seal makes a file durable.
func (o Offline) Seal(name string) (pieces int, err error) {
	return o.disk.seal(name, o.disk.backSeal(name))
}

// Remove removes a file, if there is one.
func (o Offline) Remove(name string) error {
	made := o.disk.backRemoveFile(name)
	o.disk.removeFile(name)
	o.disk.acknowledge(made)
	return made.err
}
