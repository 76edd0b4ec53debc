package client

import (
	"context"
	"fmt"
	"io"

	"github.com/understudy-kv/understudy/kv/store"
)

// pieceBytes is how much of a long value is written or read by one call. It works at every
// feature level.
const pieceBytes = 4 << 20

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
// A value above 4 MiB is not written atomically: other clients see a prefix until Upload returns. If the writing fails, that
// prefix remains, and size is its length. If another client writes the key meanwhile, the error wraps [ErrChanged].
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
	for {
		// Each piece needs its own buffer, because a canceled call may still refer to the previous one.
		op.Value = make([]byte, min(input.size-size, int64(c.scale.Bytes(pieceBytes))))
		if _, err := io.ReadFull(input, op.Value); err != nil {
			return size, fmt.Errorf("client: cannot read all %d bytes of the upload: %w", input.size, err)
		}
		result, err := c.one(ctx, op)
		switch {
		case err != nil && size > 0:
			return size, afterWrites(err.(*Error))
		case err != nil:
			return 0, err
		case result.Code == store.Mismatch:
			return size, &Error{Code: Unknown, Op: op.Kind.String(), Key: key, Err: ErrChanged}
		}
		size += int64(len(op.Value))
		if size == input.size {
			return size, nil
		}
		op = store.Op{Kind: store.Append, Key: op.Key, Long: true, If: store.IfVersion, Version: result.Version}
	}
}
