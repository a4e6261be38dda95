package transport

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"choir.example/internal/encoding/blob"
	"choir.example/internal/platform/memory"
	"choir.example/node/internal/partial"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// persistAfter is how long a transfer must run before its data is saved to disk. A saved transfer
// can resume after a restart. Shorter transfers are never written to disk. A long download is saved
// repeatedly, at this interval.
const persistAfter = time.Second

const (
	// stallTimeout is how long a download on a fast connection may receive no data before it fails
	// over to another coordinator.
	stallTimeout = 5 * time.Second
	// FetchTimeout is how long a download may make no progress at any coordinator before it fails.
	FetchTimeout = 5 * time.Minute
	maxBlob      = min(2<<30, math.MaxInt)
	// maxPrealloc limits the buffer that is allocated at the start of a download, because the
	// coordinator may declare a false blob size. The declared size is allocated only after
	// maxPrealloc bytes have arrived.
	maxPrealloc = 8 << 20
)

// Download is the state of a blob download. It can resume from any coordinator.
type Download struct {
	ID []byte
	// Base, if set, is the id of an earlier blob. The download then consists of the diffs that turn
	// the earlier blob into the requested one.
	Base []byte
	// Tail holds the expected last bytes of the blob. The download appends these bytes instead of
	// fetching the end of the blob. If the result has the wrong digest, the end is fetched after
	// all.
	Tail []byte
	Disk partial.Dir
	// Progress, if not nil, is called with the bytes received so far and the total.
	Progress func(done, total uint64)
	// CheckSize, if not nil, is called with the size of a large blob before the blob is stored. It
	// returns an error to reject the blob as too large.
	CheckSize func(total int64) error

	route   route
	timeout *time.Timer
	body    []byte
	// verified is true if body was completed with Tail, and found to match ID.
	verified bool
	// maxReceived is the greatest length that body has reached. After the download restarts, only
	// bytes beyond this length count as progress.
	maxReceived int
	written     int // bytes saved to disk
	wrote       time.Time
}

// Fetch downloads a blob and verifies it against its id. If d.Base is set, Fetch returns a sequence
// of diffs instead of the blob. The caller must then apply the diffs and verify the result.
func (c *Client) Fetch(ctx context.Context, d *Download) ([]byte, error) {
	if len(d.ID) != 32 {
		return nil, fmt.Errorf("fetch blob: the id has an invalid length of %d bytes", len(d.ID))
	}
	if d.body = c.takeInlined(d); d.body != nil {
		return d.body, nil
	}
	d.body, d.verified = d.Disk.Read(d.File()), false
	if d.isComplete() {
		d.written = len(d.body)
		return d.body, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.timeout, d.written, d.wrote = time.AfterFunc(FetchTimeout, cancel), len(d.body), time.Now()
	defer d.timeout.Stop()
	err := c.retry(ctx, &d.route, func(ctx context.Context, l *link) error {
		return l.call(ctx, stallTimeout, forever, d.resume)
	})
	if d.written > 0 {
		d.save()
	}
	if err != nil {
		return nil, fmt.Errorf("fetch blob %x: %w", d.ID, err)
	}
	return d.body, nil
}

// File returns the name of the download's file on disk.
func (d *Download) File() string {
	if d.Base != nil {
		return ChainFile(d.Base)
	}
	return hex.EncodeToString(d.ID)
}

func (d *Download) isComplete() bool {
	return d.verified || d.Base == nil && HasID(d.body, d.ID)
}

func (d *Download) restart() { d.body, d.written = nil, 0 }

func (d *Download) save() {
	d.Disk.Write(d.File(), d.written, d.body[d.written:])
	d.written, d.wrote = len(d.body), time.Now()
}

// resume fetches the rest of the blob from one coordinator.
func (d *Download) resume(ctx context.Context, w *watchdog) error {
	resumed := len(d.body) > 0
	err := d.receive(ctx, w)
	if d.Base != nil && status.Code(err) == codes.DataLoss {
		return Permanent(err)
	}
	if err == nil && (d.Base != nil || d.isComplete()) ||
		err != nil && status.Code(err) != codes.OutOfRange {
		return err
	}
	d.restart()
	// The result is not the requested blob. If the download resumed from earlier data, that data
	// may have been wrong, so download the whole blob again from the same coordinator.
	if resumed {
		return d.resume(ctx, w)
	}
	return errors.New("the coordinator sent a different blob from the one requested")
}

// receive requests the missing part of the blob from one coordinator, and appends the chunks to
// d.body as they arrive.
func (d *Download) receive(ctx context.Context, w *watchdog) error {
	omit := uint64(len(d.Tail))
	stream, err := w.link.GetBlob(ctx,
		&choirv1.BlobRequest{Id: d.ID, Base: d.Base, Offset: uint64(len(d.body)), Omit: omit})
	if err != nil {
		return err
	}
	var total, received uint64
	began := time.Now()
	for first := true; first || uint64(len(d.body))+omit < total; first = false {
		// Decode the chunk directly into the unused capacity of d.body, to avoid a copy.
		m := &choirv1.BlobChunk{Data: d.body[len(d.body):]}
		err := stream.RecvMsg(m)
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("stream ended after %d of %d bytes", len(d.body), total)
		}
		if err != nil {
			return err
		}
		if first {
			total = m.Total
			// A coordinator that lacks the diffs sends an empty blob, whatever the offset.
			if total == 0 {
				d.restart()
			}
			if err := d.admit(total); err != nil {
				return Permanent(err)
			}
		}
		if err := d.add(m.Data, total); err != nil {
			return err
		}
		received += uint64(len(m.Data))
		w.expect(stallTimeout, "the coordinator stopped sending")
	}
	w.link.client.path.recordDownload(int(received), time.Since(began))
	if missing := int(total) - len(d.body); missing > 0 && !d.addTail(missing) {
		return d.receive(ctx, w)
	}
	return nil
}

// addTail tries to complete the blob without downloading the rest of it. It appends the given
// number of bytes from the end of d.Tail. If the result matches the digest d.ID, addTail keeps it
// and returns true.
func (d *Download) addTail(bytes int) bool {
	whole := append(d.body, d.Tail[len(d.Tail)-bytes:]...)
	d.Tail = nil
	if !HasID(whole, d.ID) {
		return false
	}
	d.body, d.verified = whole, true
	return true
}

func (d *Download) admit(total uint64) error {
	if d.CheckSize == nil || total < memory.LargeBytes || total > maxBlob {
		return nil
	}
	return d.CheckSize(int64(total))
}

// add appends a downloaded chunk to d.body and reports the progress. `total` is the blob size that
// the coordinator declared.
func (d *Download) add(chunk []byte, total uint64) error {
	size := uint64(len(d.body)) + uint64(len(chunk))
	switch {
	case total > maxBlob:
		return fmt.Errorf("blob of %d bytes is too large", total)
	case size > total || len(chunk) == 0 && size < total:
		return fmt.Errorf("unexpected chunk of %d bytes at offset %d of %d",
			len(chunk), len(d.body), total)
	case size <= uint64(cap(d.body)):
	case size <= maxPrealloc:
		d.body = append(memory.Buffer(int(min(total, maxPrealloc))), d.body...)
	// More than maxPrealloc bytes have arrived, so trust the size that the coordinator declared and
	// allocate all of it.
	default:
		d.body = append(memory.Buffer(int(total)), d.body...)
	}
	d.body = append(d.body, chunk...)
	if time.Since(d.wrote) > persistAfter && size < total {
		d.save()
	}
	if len(d.body) > d.maxReceived {
		d.maxReceived, d.route.advanced = len(d.body), true
		d.timeout.Reset(FetchTimeout)
		if d.Progress != nil {
			d.Progress(size, total)
		}
	}
	return nil
}

// HasID reports whether id is the digest that identifies a blob with the given content.
func HasID(body, id []byte) bool {
	own := blob.ID(body)
	return bytes.Equal(own[:], id)
}

// ChainFile returns the name of the file for downloading a sequence of model diffs. `base` is the
// id of the blob from which the diffs start.
//
// The name does not depend on the target blob. The diffs that lead to a later round's model begin
// with the diffs for earlier rounds, so a download for a later round can continue in the same file.
func ChainFile(base []byte) string { return "chain-" + hex.EncodeToString(base) }

// IsOnDisk reports whether the whole download has been written to its directory.
func (d *Download) IsOnDisk() bool { return d.written == len(d.body) }
