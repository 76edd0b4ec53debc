package importer

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/understudy-kv/understudy/kv/reply"
)

// scanCount is how many keys are listed, and then dumped, in one round trip.
const scanCount = 500

// scan copies the shards key by key.
func (im *Importer) scan(ctx context.Context, shards []*shard) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	im.begin(Scanning, -1)
	im.tally.update(func(r *Report) { r.Scanned = true })
	im.tally.warn("A scan is not a snapshot, and follows no writes. Writes that reach the source from now on are not copied.")
	watches := make([]*writeWatch, len(shards))
	for i, s := range shards {
		watches[i] = &writeWatch{im: im, shard: s}
	}
	err := together(watches, cancel, func(w *writeWatch) error {
		if im.options.Cluster != nil {
			w.start(ctx)
		}
		sc := scanner{im: im, control: control{shard: w.shard}, loader: im.newLoader(im.newWriter(len(shards)))}
		err := sc.run(ctx)
		if err != nil && err != sc.failure {
			err = fmt.Errorf("cannot scan %v: %w", w.shard.source, err)
		}
		im.copier.note(slices.Index(shards, w.shard), sc.loader.libraries)
		return cmp.Or(sc.loader.flush(), err)
	})
	if err == nil {
		err = im.copier.update(ctx)
	}
	if err != nil || im.options.Cluster == nil {
		return err
	}
	err = together(watches, cancel, func(w *writeWatch) error {
		if err := w.finish(ctx); err != nil {
			return fmt.Errorf("%w: %w", ErrInexactScan, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	var masters []string
	var rivals []error
	for _, w := range watches {
		masters = append(masters, w.master.server.Address)
		rivals = append(rivals, w.rival)
	}
	return im.confirmMasters(masters, rivals)
}

// ErrInexactScan means that a scan has copied every key that it met, but the source may have changed meanwhile.
var ErrInexactScan = errors.New("the scan has ended, but keys may be missing, outdated or already deleted")

// A scanner copies one shard.
type scanner struct {
	im      *Importer
	control control
	loader  *loader
	failure error // the first error from writing to the cluster
}

// ask retries while the source is unavailable. Copying a key twice does no harm.
func (s *scanner) ask(ctx context.Context, do func(*conn) error) error {
	err := persist(ctx, s.im.options.Timeout, func() error { return s.control.use(ctx, do) })
	return cmp.Or(s.failure, err)
}

func (s *scanner) run(ctx context.Context) error {
	var databases []int
	err := s.ask(ctx, func(c *conn) (err error) {
		if databases, err = s.listDatabases(c); err == nil && s.im.options.Selection.isEverything() {
			err = s.listLibraries(c)
		}
		return err
	})
	for _, db := range databases {
		if !s.im.options.Selection.hasDatabase(db) {
			continue
		}
		var scanned *conn // a cursor is valid only on the server that has returned it
		for cursor := ""; err == nil && cursor != "0"; {
			err = s.ask(ctx, func(c *conn) (err error) {
				if c != scanned && (db != 0 || len(databases) > 1) {
					_, err = c.do("SELECT", strconv.Itoa(db))
				}
				if c != scanned {
					scanned, cursor = c, "0"
				}
				if err == nil {
					cursor, err = s.copyPage(c, db, cursor)
				}
				return err
			})
		}
	}
	return cmp.Or(err, s.ask(ctx, s.control.shard.checkSlots))
}

// maxProbedDatabases ends the search at a proxy that accepts every SELECT.
const maxProbedDatabases = 1024

// listDatabases lists the databases that hold keys. If the server does not report them, it lists all databases that can
// be selected.
func (s *scanner) listDatabases(c *conn) (databases []int, err error) {
	info, err := c.do("INFO", "keyspace")
	if err != nil && !isRefused(err) {
		return nil, err
	}
	for line := range strings.Lines(string(info.Text)) {
		var db int
		if _, err := fmt.Sscanf(line, "db%d:", &db); err == nil {
			databases = append(databases, db)
		}
	}
	if len(databases) > 0 {
		return databases, nil
	}
	for databases = []int{0}; len(databases) < maxProbedDatabases; databases = append(databases, len(databases)) {
		if _, err := c.do("SELECT", strconv.Itoa(len(databases))); isRefused(err) {
			hasNoMore := bytes.HasPrefix(info.Text, []byte("# Keyspace")) || s.control.shard.slots != nil || isLastDatabase(err)
			if !hasNoMore && s.im.options.Selection.hasDatabaseFrom(len(databases)) {
				s.im.tally.miss(fmt.Sprintf("The source refused both INFO and SELECT %d, so that database and the later ones were not "+
					"scanned. Allow these commands, or choose the databases with --db.", len(databases)))
			}
			break
		} else if err != nil {
			return nil, err
		}
	}
	return databases, nil
}

// isLastDatabase reports whether the refusal of a SELECT means that the server has no such database.
func isLastDatabase(refused error) bool {
	text := refused.Error()
	return !strings.Contains(text, "NOPERM") && !strings.Contains(text, "unknown command")
}

// listLibraries reads the function libraries.
func (s *scanner) listLibraries(c *conn) error {
	libraries, err := c.do("FUNCTION", "LIST", "WITHCODE")
	if isRefused(err) {
		if !strings.Contains(err.Error(), "unknown command") { // a server before Redis 7 has no functions
			s.im.tally.miss("The source refused FUNCTION LIST, so any function libraries are missing. Allow that command with +function|list.")
		}
		return nil
	}
	for _, library := range libraries.Items {
		for pair := range slices.Chunk(library.Items, 2) {
			if len(pair) == 2 && string(pair[0].Text) == "library_code" {
				s.loader.libraries.add(pair[1].Text)
			}
		}
	}
	return err
}

// copyPage copies the keys at a cursor, and returns the next cursor.
func (s *scanner) copyPage(c *conn, db int, cursor string) (next string, err error) {
	page, err := c.do("SCAN", cursor, "COUNT", strconv.Itoa(scanCount))
	if err != nil {
		return "", err
	}
	if len(page.Items) != 2 {
		return "", &refusal{"SCAN", "a malformed reply"}
	}
	keys := slices.DeleteFunc(page.Items[1].Items, func(key reply.Value) bool { return !s.im.options.Selection.has(db, key.Text) })
	var request []byte
	for _, key := range keys {
		request = s.control.appendDump(request, string(key.Text))
	}
	if err := c.send(request); err != nil {
		return "", err
	}
	for _, key := range keys {
		var ttl reply.Value
		dump, err := c.receive("DUMP")
		if err == nil {
			ttl, err = c.receive("PTTL")
		}
		if r, refused := errors.AsType[*refusal](err); refused && strings.HasPrefix(r.text, "ASK ") {
			return "", errResharded
		} else if err != nil {
			return "", err
		}
		s.im.read.Add(int64(len(dump.Text)))
		if payload, deadline := s.control.parseDump(dump, ttl, s.im.tally.clusterTime(time.Now())); payload != nil && s.failure == nil {
			s.failure = s.loader.load(decodeDump(dbKey{db, string(key.Text)}, payload, deadline))
		}
	}
	return string(page.Items[0].Text), nil
}
