package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/understudy-kv/understudy/client"
	"github.com/understudy-kv/understudy/cmd/internal/processes"
)

// A helperJob is the work of a second process beside a turn: either a paced writer, or clients with a mirror each. The helper reads it
// from its input, prints an empty report once it has begun, and prints the final report when its input ends.
type helperJob struct {
	Members []string
	Keys    int

	WriteRate int
	Version   uint64

	Mirrors int
	Prefix  string
}

type helperReport struct {
	Took     time.Duration
	CPU      float64
	Writes   int
	Versions versions // the last version that it has written to each key
}

// A helper is a process that runs a [helperJob].
type helper struct {
	input  io.Closer
	output *json.Decoder
	wait   func() error
	log    bytes.Buffer
}

// startHelper returns once the job has begun. The process is killed when ctx ends.
func (f *Mirrors) startHelper(ctx context.Context, t *target, job helperJob) (*helper, error) {
	job.Members = t.cluster.Members
	cmd := exec.CommandContext(ctx, t.cluster.Program, append([]string{"bench", "mirrors-helper"}, f.TLSFlags...)...)
	h := &helper{wait: sync.OnceValue(cmd.Wait)}
	cmd.Env, cmd.Stderr = processes.WithoutCredentials(os.Environ()), &h.log
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := cmp.Or(inputErr, outputErr); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = h.wait() })
	h.input, h.output = input, json.NewDecoder(output)
	_ = json.NewEncoder(input).Encode(job) // if the helper has exited, its report is missing too
	_, err := h.readReport()
	return h, err
}

func (h *helper) readReport() (r helperReport, err error) {
	if err := h.output.Decode(&r); err != nil {
		h.input.Close()
		err = cmp.Or(h.wait(), err)
		return r, fmt.Errorf("the helper process failed: %w; it logged %.1000q", err, bytes.TrimSpace(h.log.Bytes()))
	}
	return r, nil
}

func (h *helper) finish() (helperReport, error) {
	h.input.Close()
	r, err := h.readReport()
	return r, cmp.Or(err, h.wait())
}

// RunMirrorsHelper is the second process of [Mirrors].
func (f Options) RunMirrorsHelper(ctx context.Context, in io.Reader, out io.Writer) error {
	var job helperJob
	if err := json.NewDecoder(in).Decode(&job); err != nil {
		return err
	}
	cluster, begin := &processes.Cluster{Members: job.Members, TLS: f.TLS}, job.beginWrites
	if job.Mirrors > 0 {
		begin = job.openMirrors
	}
	finish, err := begin(ctx, cluster)
	if err != nil {
		return err
	}
	began, used := time.Now(), ownCPU()
	_ = json.NewEncoder(out).Encode(helperReport{}) // if the benchmark has exited, the input ends too
	_, _ = io.Copy(io.Discard, in)
	report := helperReport{Took: time.Since(began), CPU: ownCPU() - used}
	if err := finish(&report); err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(report)
}

func (job helperJob) beginWrites(ctx context.Context, cluster *processes.Cluster) (finish func(*helperReport) error, err error) {
	w, err := dialWriter(ctx, cluster, job.Keys, 0, job.WriteRate, job.Version)
	if err != nil {
		return nil, err
	}
	stop := w.loop(ctx).start(ctx)
	return func(r *helperReport) error {
		t, err := stop()
		r.Writes, r.Took, r.Versions = t.operations, t.took, w.written
		return err
	}, nil
}

// openMirrors opens the mirrors. At the end, it checks that each of them reaches the cluster's values.
func (job helperJob) openMirrors(ctx context.Context, cluster *processes.Cluster) (finish func(*helperReport) error, err error) {
	clients, mirrors := make([]*client.Client, job.Mirrors), make([]*client.Mirror, job.Mirrors)
	for i := range clients {
		if clients[i], err = cluster.Dial(ctx); err != nil {
			return nil, err
		}
		if mirrors[i], err = clients[i].Mirror(ctx, job.Prefix); err != nil {
			return nil, err
		}
	}
	return func(*helperReport) error {
		keys, current := keyNames(job.Prefix, job.Keys), make(versions, job.Keys)
		values, err := clients[0].MGet(ctx, keys...)
		for n, key := range keys {
			err = cmp.Or(err, current.check(n, bytesOf(values[key])))
		}
		for i := 0; i < len(clients) && err == nil; i++ {
			session := clients[i].Session(client.SessionConfig{})
			err = cmp.Or(awaitValues(ctx, stringStore{goStore{session.Client}}, keys, current), mirrors[i].Err())
		}
		return err
	}, nil
}
