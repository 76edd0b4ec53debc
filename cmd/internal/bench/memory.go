package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// Memory measures the memory use of collections. Its fields are the flags of "bench memory".
type Memory struct {
	Elements int
	Types    []string
	Sizes    []int
	Redis    string
	Idle     time.Duration // the pause between the two measurements of resident memory
	Options
}

// A filling describes the command that adds elements to one type of collection.
type filling struct {
	command string
	element string // the format of one element's arguments, given its number and a value or score
}

var fillings = map[string]filling{
	"list": {"RPUSH", " m:%012[1]d"},
	"set":  {"SADD", " m:%012[1]d"},
	"hash": {"HSET", " m:%012[1]d v%07[2]d"},
	"zset": {"ZADD", " %[2]d m:%012[1]d"},
}

// CollectionTypes returns the types that [Memory] can measure.
func CollectionTypes() []string { return slices.Sorted(maps.Keys(fillings)) }

// A MemoryRow is the memory use of one server, in bytes per element.
type MemoryRow struct {
	Type     string  `json:"type"`
	Size     int     `json:"size"`
	Server   string  `json:"server"`
	Usage    float64 `json:"usageBytes"`
	Resident float64 `json:"residentBytes"`     // right after the last write
	Idle     float64 `json:"idleResidentBytes"` // after a pause
}

// Measure runs the benchmark and prints its report to out.
func (f *Memory) Measure(ctx context.Context, out, _ io.Writer) error {
	servers := []func() (*target, error){func() (*target, error) {
		node, err := f.start(ctx, 1)
		return &target{facts: facts{Name: "understudy"}, addresses: node.Redis, stop: node.Stop}, err
	}}
	if f.Redis != "" {
		servers = append(servers, func() (*target, error) { return startRedis(ctx, f.Redis, "") })
	}
	if !f.JSON {
		printLine(out, 11, "type", "size", "server", "usage", "RSS", "idle RSS")
	}
	for _, size := range f.Sizes {
		for _, kind := range f.Types {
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
				case f.JSON:
					_ = json.NewEncoder(out).Encode(r) // a failed write cancels ctx
				default:
					printLine(out, 11, r.Type, r.Size, r.Server, fmt.Sprintf("%.0f", r.Usage),
						fmt.Sprintf("%.0f", r.Resident), fmt.Sprintf("%.0f", r.Idle))
				}
			}
		}
	}
	return nil
}

// weigh fills an empty server with collections of one type and size, and measures its memory.
func (f *Memory) weigh(ctx context.Context, t *target, kind string, size int) (MemoryRow, error) {
	c, err := processes.DialAs(ctx, t.addresses[0], nil, nil)
	if err != nil {
		return MemoryRow{}, err
	}
	defer c.Close()
	before, err := residentBytes(ctx, c)
	if err != nil {
		return MemoryRow{}, err
	}
	if err := fillings[kind].write(c, f.Elements, size); err != nil {
		return MemoryRow{}, err
	}
	after, err := residentBytes(ctx, c)
	if err != nil {
		return MemoryRow{}, err
	}
	sleep(ctx, f.Idle)
	idle, err := residentBytes(ctx, c)
	if err != nil {
		return MemoryRow{}, err
	}
	text, err := c.Ask(fmt.Sprintf("MEMORY USAGE %s SAMPLES 0", keyNumber(0)))
	usage, malformed := strconv.ParseFloat(text, 64)
	n := float64(f.Elements)
	return MemoryRow{kind, size, t.Name, usage / float64(size), (after - before) / n, (idle - before) / n}, cmp.Or(err, malformed)
}

func (f filling) write(c *processes.Conn, elements, size int) error {
	const perCommand, pipelined = 100, 100
	for n := 0; n < elements; {
		var commands []byte
		count := 0
		for ; count < pipelined && n < elements; count++ {
			line := fmt.Appendf(nil, "%s %s", f.command, keyNumber(n/size))
			for end := n + min(perCommand, size-n%size); n < end; n++ {
				line = fmt.Appendf(line, f.element, n, uint64(n)*6_180_339%10_000_000) // scatters the scores
			}
			commands = processes.AppendCommand(commands, bytes.Fields(line)...)
		}
		_ = c.SetDeadline(time.Now().Add(processes.ReplyTimeout)) // after an error, the write fails too
		if err := c.Do(commands, count); err != nil {
			return err
		}
	}
	return nil
}

// residentBytes returns the resident memory of a server's process, or zero if the server does not report it.
func residentBytes(ctx context.Context, c *processes.Conn) (float64, error) {
	sleep(ctx, idleWindow) // Redis updates the figure only every 100 ms
	info, err := c.Ask("INFO memory")
	resident, _ := strconv.ParseFloat(processes.InfoField(info, "used_memory_rss"), 64)
	return resident, err
}
