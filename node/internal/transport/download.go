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

// persistAfter is the time from which a transfer is worth keeping on disk, and how often a download
// is written. On a fast line the disk sees nothing.
const persistAfter = time.Second

const (
	// without data of a blob on a fast line, until it is fetched from another coordinator
	stallTimeout = 5 * time.Second
	FetchTimeout = 5 * time.Minute // without progress at any coordinator
	maxBlob      = min(2<<30, math.MaxInt)
	maxPrealloc  = 8 << 20 // bytes that are reserved on a coordinator's word alone
)

// Download is a blob on its way. It resumes at any coordinator.
type Download struct {
	ID        []byte
	Base      []byte // if set, the download is the chain of differences from this blob to id
	Tail      []byte // what the blob probably ends with; that is fetched only if it does not
	Disk      partial.Dir
	Progress  func(done, total uint64) // may be nil
	CheckSize func(total int64) error  // refuses a large blob before its first byte; may be nil

	route       route
	timeout     *time.Timer
	body        []byte
	maxReceived int // that body has had
	written     int // to disk
	wrote       time.Time
}

// Fetch returns a blob, whose id it verifies, or a chain, whose result the caller must verify.
func (c *Client) Fetch(ctx context.Context, d *Download) ([]byte, error) {
	if len(d.ID) != 32 {
		return nil, fmt.Errorf("fetch blob: id of %d bytes", len(d.ID))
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

// File names the download on disk.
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
	if resumed { // the beginning may have been wrong, which is not this coordinator's fault
		return d.resume(ctx, w)
	}
	return errors.New("the coordinator sent another blob than requested")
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
		m := &choirv1.BlobChunk{Data: d.body[len(d.body):]} // so the chunk arrives in its place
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

// addTail completes the blob with the end of its tail, and reports whether that is right.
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
		return fmt.Errorf("chunk of %d bytes after %d of %d", len(chunk), len(d.body), total)
	case size <= uint64(cap(d.body)):
	case size <= maxPrealloc:
		d.body = append(memory.Buffer(int(min(total, maxPrealloc))), d.body...)
	default: // so much has come that the size is believed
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

// ChainFile names the download of the differences from a base. A later round's chain begins with
// the same bytes.
func ChainFile(base []byte) string { return "chain-" + hex.EncodeToString(base) }

// IsOnDisk reports whether the whole download has been written to its directory.
func (d *Download) IsOnDisk() bool { return d.written == len(d.body) }
