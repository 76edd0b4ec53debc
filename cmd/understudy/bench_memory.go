package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"
)

// memoryFlags say which collections to weigh.
type memoryFlags struct {
	elements int
	types    []string
	sizes    []int
	redis    string
	clusterFlags
}

func newMemory() *cobra.Command {
	var f memoryFlags
	cmd := &cobra.Command{
		Use:   "memory",
		Short: "Measure the memory of lists, sets, hashes and sorted sets",
		Long: `Memory fills a new node with collections of one type and size, for each type and size.
Elements have 14 bytes, the values of fields 8. It prints bytes for each element:

  usage   what MEMORY USAGE tells, which is what --max-memory counts
  RSS     how much the process grew, with its log and the headroom of its garbage collector`,
		Example: `  understudy bench memory --redis-server redis-server
  understudy bench memory --types hash --elements 100000 --sizes 100 --json`,
		Args: exactly(0),
		RunE: runsMeasurement(&f),
	}
	flags := cmd.Flags()
	flags.IntVar(&f.elements, "elements", 1_000_000, "elements of all collections together")
	flags.StringSliceVar(&f.types, "types", []string{"list", "set", "hash", "zset"}, "types of collection")
	flags.IntSliceVar(&f.sizes, "sizes", []int{10, 1_000_000}, "elements of one collection")
	flags.StringVar(&f.redis, "redis-server", "", "a program of Redis to measure likewise")
	flags.BoolVar(&f.json, "json", false, "print JSON")
	notFromEnvironment(flags, "redis-server")
	f.partitions = 1
	return cmd
}

func (f *memoryFlags) validate() error {
	for _, kind := range f.types {
		if _, known := fillings[kind]; !known {
			return fmt.Errorf("--types %s: choose list, set, hash or zset", kind)
		}
	}
	for _, size := range f.sizes {
		if size < 1 || size > f.elements || f.elements%size != 0 {
			return fmt.Errorf("--sizes %d: choose a divisor of --elements, %d", size, f.elements)
		}
	}
	return nil
}

// A filling says how to add to a collection.
type filling struct {
	command string
	element string // its arguments: a format for its number and a value or score
}

var fillings = map[string]filling{
	"list": {"RPUSH", " m:%012[1]d"},
	"set":  {"SADD", " m:%012[1]d"},
	"hash": {"HSET", " m:%012[1]d v%07[2]d"},
	"zset": {"ZADD", " %[2]d m:%012[1]d"},
}

// A memoryRow is the memory of one server, in bytes for each element.
type memoryRow struct {
	Type     string  `json:"type"`
	Size     int     `json:"size"`
	Server   string  `json:"server"`
	Usage    float64 `json:"usageBytes"`
	Resident float64 `json:"residentBytes"`
}

func (f *memoryFlags) measure(ctx context.Context, out, _ io.Writer) error {
	servers := []func() (*target, error){func() (*target, error) {
		node, err := f.start(ctx, 1)
		return &target{facts: facts{Name: "understudy"}, addresses: node.redis, stop: node.stop}, err
	}}
	if f.redis != "" {
		servers = append(servers, func() (*target, error) { return startRedis(ctx, f.redis, "") })
	}
	if !f.json {
		printLine(out, 11, "type", "size", "server", "usage", "RSS")
	}
	for _, size := range f.sizes {
		for _, kind := range f.types {
			for _, start := range servers {
				t, err := start()
				if err != nil {
					return err
				}
				r, err := f.weigh(ctx, t, kind, size)
				t.stop()
				switch {
				case err != nil:
					return err
				case f.json:
					_ = json.NewEncoder(out).Encode(r) // a failure ends ctx
				default:
					printLine(out, 11, r.Type, r.Size, r.Server, fmt.Sprintf("%.0f", r.Usage), fmt.Sprintf("%.0f", r.Resident))
				}
			}
		}
	}
	return nil
}

// weigh fills an empty server with collections of one size.
func (f *memoryFlags) weigh(ctx context.Context, t *target, kind string, size int) (memoryRow, error) {
	c, err := dialAs(ctx, t.addresses[0], nil, nil)
	if err != nil {
		return memoryRow{}, err
	}
	defer c.Close()
	before, err := residentBytes(ctx, c)
	if err != nil {
		return memoryRow{}, err
	}
	if err := fillings[kind].write(c, f.elements, size); err != nil {
		return memoryRow{}, err
	}
	after, err := residentBytes(ctx, c)
	if err != nil {
		return memoryRow{}, err
	}
	text, err := c.ask(fmt.Sprintf("MEMORY USAGE %s SAMPLES 0", keyNumber(0)))
	usage, malformed := strconv.ParseFloat(text, 64)
	return memoryRow{kind, size, t.Name, usage / float64(size), (after - before) / float64(f.elements)}, cmp.Or(err, malformed)
}

func (f filling) write(c *redisConn, elements, size int) error {
	const perCommand, pipelined = 100, 100
	for n := 0; n < elements; {
		var commands []byte
		count := 0
		for ; count < pipelined && n < elements; count++ {
			line := fmt.Appendf(nil, "%s %s", f.command, keyNumber(n/size))
			for end := n + min(perCommand, size-n%size); n < end; n++ {
				line = fmt.Appendf(line, f.element, n, uint64(n)*6_180_339%10_000_000) // scores in no order
			}
			commands = appendCommand(commands, bytes.Fields(line)...)
		}
		_ = c.SetDeadline(time.Now().Add(replyTimeout)) // if it fails, so does the write
		if err := c.do(commands, count); err != nil {
			return err
		}
	}
	return nil
}

// residentBytes returns the memory of a server's process, or zero if the system does not tell.
func residentBytes(ctx context.Context, c *redisConn) (float64, error) {
	sleep(ctx, idleWindow) // Redis reads it that often
	info, err := c.ask("INFO memory")
	resident, _ := strconv.ParseFloat(infoField(info, "used_memory_rss"), 64)
	return resident, err
}
