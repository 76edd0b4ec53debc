package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
	"github.com/understudy-kv/understudy/cmd/internal/terminal"
)

// Eviction measures a cache whose keys need four times the data limit. Its fields are the flags of "bench eviction".
type Eviction struct {
	Limit       ByteSize
	Value       int
	Skew        float64 // the exponent of the Zipf distribution
	Policy      string
	Duration    time.Duration // how long each rate of SET is measured
	Rounds      int           // the number of turns that Duration is divided into
	RedisServer string        // the binary to compare with; may be empty
	Options
}

// An EvictionReport holds the measurements of an [Eviction] benchmark.
type EvictionReport struct {
	Keys     int           `json:"keys"`
	Hits     []HitRateRow  `json:"hitRates"`
	Writes   []EvictionRow `json:"writeRates"`
	OOM      int           `json:"oomErrors"`
	Errors   []ErrorCount  `json:"errors"` // of Understudy's clients, including OOM
	Failures []string      `json:"failures"`
}

// A HitRateRow describes a cache whose clients read a key, and write it if it is absent.
type HitRateRow struct {
	Server    string  `json:"server"`
	Resident  int     `json:"residentKeys"` // the mean
	Percent   float64 `json:"hitPercent"`
	PerSecond float64 `json:"readsPerSecond"`
}

// An EvictionRow compares the rate of SET with its rate in a cluster that has no limit.
type EvictionRow struct {
	Pipeline int     `json:"pipeline"`
	Without  float64 `json:"withoutEvictionPerSecond"`
	With     float64 `json:"withEvictionPerSecond"`
	Share    float64 `json:"share"`
	Rounds   spread  `json:"shareOfRounds"`
}

const (
	// keyOverheadBytes is about what a key counts toward the data limit in addition to its value.
	keyOverheadBytes = 106
	// maxHitGap is how many points the hit rate may be below Redis's.
	maxHitGap = 3.0
	// A hit rate is measured in hitSlices slices, after as many slices of warm-up. Each slice has half as many reads as
	// the load has keys.
	hitSlices = 5
)

// An evictionRun is the state of an [Eviction] benchmark.
type evictionRun struct {
	*Eviction
	load   cacheLoad
	report EvictionReport
}

// Measure runs the benchmark and prints its report to out. It fails if a client gets an error, or if the hit rate is
// clearly below Redis's.
func (f *Eviction) Measure(ctx context.Context, out, progress io.Writer) error {
	keys := 4 * int(f.Limit) / (f.Value + keyOverheadBytes)
	bar := terminal.NewCountBar(progress, -1, "commands")
	r := &evictionRun{Eviction: f, report: EvictionReport{Keys: keys, Failures: []string{}}}
	r.load = cacheLoad{keys: newZipf(keys, f.Skew), value: randomValue(f.Value), tls: f.TLS}
	r.load.tally = &tally{progress: func(n int) { _ = bar.Add(n) }}
	err := r.withLeader(ctx, f.Limit, func(leader, follower string) error { return r.run(ctx, leader, follower) })
	_ = bar.Finish()
	if err != nil {
		return err
	}
	if f.JSON {
		err = json.NewEncoder(out).Encode(r.report)
	} else {
		r.print(out)
	}
	for _, failure := range r.report.Failures {
		err = errors.Join(err, errors.New(failure))
	}
	return err
}

// withLeader starts a cluster with a data limit, and calls do with the addresses of the leader of partition 0 and of a
// follower.
func (r *evictionRun) withLeader(ctx context.Context, limit ByteSize, do func(leader, follower string) error) error {
	dir, err := tempDirIn(r.Data)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	options := r.Options
	options.Data = dir
	return options.with(ctx, 3, []string{"--max-memory", fmt.Sprintf("%dMiB", limit/mib)}, func(p *processes.Cluster, c *client.Client) error {
		if err := awaitLeaders(ctx, p); err != nil {
			return err
		}
		w := observer{cluster: p, client: c}
		leader := max(w.leader(ctx, 0), 0)
		return do(p.Redis[leader], p.Redis[(leader+1)%len(p.Redis)])
	})
}

func (r *evictionRun) run(ctx context.Context, leader, follower string) error {
	control, err := processes.DialAs(ctx, leader, r.TLS, nil)
	if err != nil {
		return err
	}
	defer control.Close()
	if err := order(control, "CONFIG", "SET", "maxmemory-policy", r.Policy); err != nil {
		return err
	}
	for _, at := range []struct{ name, address string }{{"leader", leader}, {"follower", follower}} {
		if err := order(control, "FLUSHALL"); err != nil {
			return err
		}
		row, err := r.hitRate(ctx, r.load, at.address, control, nil)
		if err != nil {
			return err
		}
		row.Server = "understudy, " + at.name
		r.report.Hits = append(r.report.Hits, row)
	}
	if err := r.withLeader(ctx, 0, func(unlimited, _ string) error { return r.writeRates(ctx, leader, unlimited) }); err != nil {
		return err
	}
	_, r.report.Errors = r.load.tally.result()
	for _, e := range r.report.Errors {
		r.report.Failures = append(r.report.Failures, fmt.Sprintf("clients got %d errors such as %q", e.Count, e.Example))
		if e.Kind == "OOM" {
			r.report.OOM = e.Count
		}
	}
	return r.compare(ctx)
}

// compare adds the hit rates that Redis and an exact LRU cache reach with as many keys.
func (r *evictionRun) compare(ctx context.Context) error {
	own := r.report.Hits
	exact := HitRateRow{Server: "exact LRU, calculated", Resident: own[0].Resident}
	exact.Percent = exactHitPercent(r.load.keys, exact.Resident, hitSlices*r.report.Keys/2)
	r.report.Hits = append(r.report.Hits, exact)
	if r.RedisServer == "" {
		return nil
	}
	redis, err := r.redisHitRate(ctx, own[0])
	if err != nil {
		return fmt.Errorf("redis: %w", err)
	}
	r.report.Hits = append(r.report.Hits, redis)
	for _, row := range own {
		if gap := redis.Percent - row.Percent; gap > maxHitGap {
			r.report.Failures = append(r.report.Failures, fmt.Sprintf("the hit rate of %q is %.1f points below Redis's", row.Server, gap))
		}
	}
	return nil
}

// hitRate warms a cache up, and then measures it. Unless adjust is nil, it is called with the number of keys after each
// slice of the warm-up.
func (r *evictionRun) hitRate(ctx context.Context, load cacheLoad, address string, control *processes.Conn, adjust func(keys int) error) (HitRateRow, error) {
	var total cacheTurn
	resident := 0
	for slice := range 2 * hitSlices {
		turn, err := load.read(ctx, address, r.report.Keys/2)
		if err != nil {
			return HitRateRow{}, err
		}
		keys, err := askNumber(control, "DBSIZE", "")
		if err == nil && slice < hitSlices && adjust != nil {
			err = adjust(keys)
		}
		if err != nil {
			return HitRateRow{}, err
		}
		if slice >= hitSlices {
			total.add(turn)
			resident += keys
		}
	}
	return HitRateRow{Resident: resident / hitSlices, Percent: 100 * float64(total.hits) / float64(total.commands), PerSecond: total.perSecond()}, nil
}

// redisHitRate measures a Redis whose limit is adjusted until it holds as many keys as Understudy did. It also gets the
// same rate of reads, because its LRU clock counts whole seconds, and a faster load would lower its hit rate.
func (r *evictionRun) redisHitRate(ctx context.Context, own HitRateRow) (HitRateRow, error) {
	redis, err := startRedis(ctx, r.RedisServer, r.Data)
	if err != nil {
		return HitRateRow{}, err
	}
	defer redis.stop()
	control, err := processes.DialAs(ctx, redis.addresses[0], nil, nil)
	if err != nil {
		return HitRateRow{}, err
	}
	defer control.Close()
	empty, err := askNumber(control, "INFO memory", "used_memory")
	if err != nil {
		return HitRateRow{}, err
	}
	keyBytes := r.Value + keyOverheadBytes
	limit := empty + own.Resident*keyBytes
	adjust := func(keys int) error {
		evicted, err := askNumber(control, "INFO stats", "evicted_keys")
		if evicted > 0 {
			limit += (own.Resident - keys) * keyBytes
		}
		return cmp.Or(err, order(control, "CONFIG", "SET", "maxmemory", strconv.Itoa(limit)))
	}
	err = cmp.Or(order(control, "CONFIG", "SET", "appendonly", "no"), order(control, "CONFIG", "SET", "maxmemory-policy", r.Policy), adjust(0))
	if err != nil {
		return HitRateRow{}, err
	}
	load := r.load
	load.tls, load.rate, load.tally = nil, own.PerSecond, &tally{progress: r.load.tally.progress}
	row, err := r.hitRate(ctx, load, redis.addresses[0], control, adjust)
	row.Server = "redis"
	return row, err
}

// writeRates alternates SETs at a cluster that evicts with SETs at a cluster that has no limit.
func (r *evictionRun) writeRates(ctx context.Context, limited, unlimited string) error {
	if _, err := r.load.read(ctx, unlimited, 2*r.report.Keys); err != nil { // so that it does not begin empty
		return err
	}
	for _, pipeline := range []int{1, cachePipeline} {
		var with, without cacheTurn
		var shares []float64
		for round := range r.Rounds {
			addresses := [2]string{limited, unlimited}
			var turns [2]cacheTurn
			for _, i := range []int{round % 2, 1 - round%2} {
				var err error
				if turns[i], err = r.load.write(ctx, addresses[i], pipeline, r.Duration/time.Duration(r.Rounds)); err != nil {
					return err
				}
			}
			with.add(turns[0])
			without.add(turns[1])
			shares = append(shares, turns[0].perSecond()/turns[1].perSecond())
		}
		row := EvictionRow{Pipeline: pipeline, Without: without.perSecond(), With: with.perSecond(), Rounds: spreadOf(shares)}
		row.Share = row.With / row.Without
		r.report.Writes = append(r.report.Writes, row)
	}
	return nil
}

func (r *evictionRun) print(out io.Writer) {
	const width = 14
	name := func(text string) string { return fmt.Sprintf("%-22s", text) }
	fmt.Fprintf(out, "%d keys of %d bytes, skew %g, a limit of %v, and %s.\n\n", r.report.Keys, r.Value, r.Skew, r.Limit, terminal.Printable(r.Policy))
	printLine(out, width, name("cache"), "resident keys", "hit rate", "reads/s")
	for _, row := range r.report.Hits {
		printLine(out, width, name(row.Server), row.Resident, fmt.Sprintf("%.1f%%", row.Percent), figure("%.0f", row.PerSecond))
	}
	fmt.Fprintln(out)
	printLine(out, width, name("SET"), "no limit, /s", "evicting, /s", "share", "rounds")
	for _, row := range r.report.Writes {
		printLine(out, width, name(fmt.Sprint("pipeline ", row.Pipeline)), figure("%.0f", row.Without), figure("%.0f", row.With),
			fmt.Sprintf("%.2f", row.Share), fmt.Sprintf("%.2f-%.2f", row.Rounds.Min, row.Rounds.Max))
	}
	fmt.Fprintf(out, "\nOOM errors: %d\n", r.report.OOM)
}

// order sends a command whose reply only confirms it.
func order(c *processes.Conn, words ...string) error {
	_ = c.SetDeadline(time.Now().Add(processes.ReplyTimeout)) // after an error, the write fails too
	return c.Do(commandOf(words...), 1)
}

// askNumber returns the number that is the reply to a command, or the named field of that reply.
func askNumber(c *processes.Conn, command, field string) (int, error) {
	text, err := c.Ask(command)
	if err != nil {
		return 0, err
	}
	if field != "" {
		text = processes.InfoField(text, field)
	}
	return strconv.Atoi(text)
}
