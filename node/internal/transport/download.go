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

// persistAfter is how long a transfer must run before it is saved to disk, and the interval between
// saves of a download. Fast transfers are therefore never written to disk.
const persistAfter = time.Second

const (
	// stallTimeout is how long a download on a fast connection may receive no data before it fails
	// over to another coordinator.
	stallTimeout = 5 * time.Second
	// a download fails after this long without progress from any coordinator
	FetchTimeout = 5 * time.Minute
	maxBlob      = min(2<<30, math.MaxInt)
	// maxPrealloc is the maximum number of bytes to allocate in advance. The size that a
	// coordinator declares is not trusted until this much data has arrived.
	maxPrealloc = 8 << 20
)

// Download is the state of a blob download. It can resume from any coordinator.
type Download struct {
	ID       []byte
	Base     []byte // if set, download the diffs from blob Base to blob ID, not the blob itself
	Tail     []byte // expected last bytes of the blob; they are downloaded only if they prove wrong
	Disk     partial.Dir
	Progress func(done, total uint64) // may be nil
	// rejects a blob that is too large before it is stored; may be nil
	CheckSize func(total int64) error

	route       route
	timeout     *time.Timer
	body        []byte
	maxReceived int // maximum of len(body) so far
	written     int // bytes saved to disk
	wrote       time.Time
}

// Fetch downloads a blob and verifies it against its id. If d.Base is set, it returns a chain of
// diffs instead, and the caller must verify the result of applying it.
func (c *Client) Fetch(ctx context.Context, d *Download) ([]byte, error) {
	if len(d.ID) != 32 {
		return nil, fmt.Errorf("fetch blob: the id has an invalid length of %d bytes", len(d.ID))
	}
	if d.body = c.takeInlined(d); d.body != nil {
		return d.body, nil
	}
	d.body = d.Disk.Read(d.File())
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

func (d *Download) isComplete() bool { return d.Base == nil && HasID(d.body, d.ID) }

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
	if resumed { // the saved prefix may have been wrong, so retry with the same coordinator
		return d.resume(ctx, w)
	}
	return errors.New("the coordinator sent a different blob from the one requested")
}

// receive reads one stream to its end.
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
		// receive directly into the spare capacity of body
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
			if m.Offset == 0 { // older coordinators ignore the offset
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

// addTail appends the given number of bytes from the end of d.Tail to the downloaded data, provided
// that the result matches d.ID. It reports whether it did.
func (d *Download) addTail(bytes int) bool {
	whole := append(d.body, d.Tail[len(d.Tail)-bytes:]...)
	d.Tail = nil
	if !HasID(whole, d.ID) {
		return false
	}
	d.body = whole
	return true
}

func (d *Download) admit(total uint64) error {
	if d.CheckSize == nil || total < memory.LargeBytes || total > maxBlob {
		return nil
	}
	return d.CheckSize(int64(total))
}

// add appends a chunk.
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
	default: // enough data has arrived to trust the declared size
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

// HasID reports whether id is the id of a blob.
func HasID(body, id []byte) bool {
	own := blob.ID(body)
	return bytes.Equal(own[:], id)
}

// ChainFile returns the file name for a download of the chain of diffs that starts at the blob with
// id base. The name does not depend on the blob at which the chain ends, because the chain for a
// later round starts with the same bytes.
func ChainFile(base []byte) string { return "chain-" + hex.EncodeToString(base) }

// IsOnDisk reports whether the whole download has been written to its directory.
func (d *Download) IsOnDisk() bool { return d.written == len(d.body) }
