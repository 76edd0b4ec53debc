package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/understudy-kv/understudy/kv/store"
)

const (
	// pieceBytes is how much of a long value is read by one call. One call can carry that much at every feature level.
	pieceBytes = 4 << 20
	// draftWriteBytes is how much of a draft is written by one call. A slow link must carry it before the draft expires.
	draftWriteBytes = 1 << 20
	// draftAttempts is how often an upload begins a draft, if the earlier ones were lost.
	draftAttempts = 3
)

var errDraftLost = errors.New("the cluster has repeatedly dropped the unfinished upload, because it stalled or its key moved")

// Download writes a string of any length to w and returns its size. If the value changes during the download, the
// error wraps [ErrChanged], and w has received a prefix of the old value.
func (c *Client) Download(ctx context.Context, key string, w io.Writer) (size int64, found bool, err error) {
	c, t := c.startTrace(ctx, "DOWNLOAD")
	size, found, err = c.download(ctx, key, w)
	return size, found, t.end(err)
}

func (c *Client) download(ctx context.Context, key string, w io.Writer) (size int64, found bool, err error) {
	var version uint64
	step := int64(c.scale.Bytes(pieceBytes))
	for at := int64(0); at < size || !found; at += step {
		op := store.Op{Kind: store.Range, Key: []byte(key), Offset: at, Until: at + step}
		part, err := c.one(ctx, c.as("get", op))
		switch {
		case err != nil:
			return 0, false, err
		case part.Code == store.Absent && !found:
			return 0, false, nil
		case found && part.Version != version:
			return 0, false, &Error{Code: Unavailable, Op: op.Kind.String(), Key: key, Err: ErrChanged}
		}
		size, version, found = part.Number, part.Version, true
		if _, err := w.Write(part.Value); err != nil {
			return 0, false, err
		}
	}
	return size, true, nil
}

// Upload stores everything that r yields, up to 512 MiB, as the value of a key and returns its size. It reads r to its end
// before it writes, so the key keeps its value if r fails or is too long. Beyond 4 MiB, the input waits in a temporary file,
// or in memory if there is no disk space. Regular files and the readers of packages bytes and strings need no such copy.
//
// The write is atomic at every size. Other clients see the old value or the whole new value, even after a failure. A value that is
// too long for one command needs feature level 20, and must fit under the memory limit beside the old value. Otherwise the error
// matches [ErrNotUpgraded] or [ErrOutOfMemory].
func (c *Client) Upload(ctx context.Context, key string, r io.Reader) (size int64, err error) {
	c, t := c.startTrace(ctx, "UPLOAD")
	size, err = c.upload(ctx, key, r)
	return size, t.end(err)
}

func (c *Client) upload(ctx context.Context, key string, r io.Reader) (size int64, err error) {
	var input spool
	defer input.close()
	op := store.Op{Kind: store.Put, Key: []byte(key)}
	switch err := input.fill(ctx, r); {
	case err != nil:
		return 0, err
	case ctx.Err() != nil:
		return 0, &Error{Code: Unavailable, Op: op.Kind.String(), Key: key, Err: context.Cause(ctx)}
	case input.size > store.MaxLongBytes:
		return 0, &Error{Code: Invalid, Op: op.Kind.String(), Key: key, Err: ErrValueTooLarge}
	}
	if input.size <= int64(c.scale.Bytes(store.MaxLargeValueBytes)) {
		op.Value = make([]byte, input.size)
		if err := input.readAt(op.Value, 0); err != nil {
			return 0, err
		}
		_, err = c.one(ctx, op)
		if err == nil {
			return input.size, nil
		}
		exceedsBudget := errors.Is(err, ErrInvalid) && !errors.Is(err, ErrPermission) && input.size > int64(c.scale.Bytes(pieceBytes))
		if !exceedsBudget {
			return 0, err
		}
	}
	if err := c.awaitDrafts(ctx, op.Key); err != nil {
		return 0, err
	}
	for range draftAttempts {
		if err = c.writeDraft(ctx, op.Key, &input); !errors.Is(err, errDraftLost) {
			break
		}
	}
	if err != nil {
		return 0, err
	}
	return input.size, nil
}

// awaitDrafts returns an error unless the cluster has drafts. It waits briefly, because the cluster may be new, or the client's map
// outdated.
func (c *Client) awaitDrafts(ctx context.Context, key []byte) error {
	const patience = 3 * time.Second
	if c.Map().Level >= store.SafetyLevel {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if _, err := c.one(ctx, store.DropDraftOp(key, 0)); err == nil || c.Map().Level >= store.SafetyLevel {
		return nil
	}
	cause := fmt.Errorf("a value that does not fit into one command needs feature level %d: %w", store.SafetyLevel, ErrNotUpgraded)
	return &Error{Code: Unavailable, Op: store.Put.String(), Key: string(key), Err: cause}
}

// writeDraft writes the input as a draft, whose last write replaces the key's value.
func (c *Client) writeDraft(ctx context.Context, key []byte, input *spool) error {
	var id uint64
	step := int64(max(c.scale.Bytes(draftWriteBytes), store.DraftUnitBytes))
	for at := int64(0); at < input.size; at += step {
		// Each write needs its own buffer, because a canceled call may still refer to the previous one.
		b := make([]byte, min(input.size-at, step))
		if err := input.readAt(b, at); err != nil {
			c.dropDraft(key, id)
			return err
		}
		result, err := c.one(ctx, store.WriteDraftOp(key, id, b, at, input.size))
		switch {
		case err != nil:
			c.dropDraft(key, id)
			return explainDraftFailure(err.(*Error), input.size, at+step >= input.size)
		case result.Code == store.Mismatch:
			return &Error{Code: Unavailable, Op: store.Put.String(), Key: string(key), Err: errDraftLost}
		}
		id = result.DraftID()
	}
	return nil
}

// explainDraftFailure turns the failure of one write to a draft into the failure of its upload.
func explainDraftFailure(failure *Error, size int64, isLast bool) error {
	failure.Op = store.Put.String()
	if failure.Code == Unknown && !isLast {
		failure.Code = Unavailable
	}
	if errors.Is(failure, ErrOutOfMemory) {
		failure.Err = replyError(fmt.Sprintf("OOM the new value of %.1f MiB does not fit beside the old value and the other keys: "+
			"delete keys first, or raise --max-memory", float64(size)/(1<<20)))
	}
	return failure
}

// dropDraft frees a draft in the background, unless its ID is zero. If that fails, the draft expires.
func (c *Client) dropDraft(key []byte, id uint64) {
	if id == 0 {
		return
	}
	c.releases.begin()
	call := &Call{Ops: []store.Op{store.DropDraftOp(key, id)}, Timeout: releaseTimeout, Done: func(*Call) { c.releases.end() }}
	c.router.Submit([]*Call{c.inSession(call)})
}
