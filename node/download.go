package node

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"choir.example/internal/platform/memory"
)

const (
	// without data of a blob on a fast line, until it is fetched from another coordinator
	stallTimeout = 5 * time.Second
	fetchTimeout = 5 * time.Minute // without progress at any coordinator
	maxBlob      = min(2<<30, math.MaxInt)
	freeEvery    = 64 << 20 // bytes of a download, for programs that do not pace their collector
)

// download is a blob on its way. It resumes at any coordinator.
type download struct {
	id       []byte
	base     []byte // if set, the download is the chain of differences from this blob to id
	tail     []byte // what the blob probably ends with; that is fetched only if it does not
	disk     partials
	progress func(done, total uint64) // may be nil
	fits     func(total int64) error  // refuses a large blob before its first byte; may be nil

	route   route
	giveUp  *time.Timer
	body    []byte
	most    int // that body has had
	written int // to disk
	wrote   time.Time
}

// fetch returns a blob, whose id it verifies, or a chain, whose result the caller must verify.
func (c *client) fetch(ctx context.Context, d *download) ([]byte, error) {
	if len(d.id) != 32 {
		return nil, fmt.Errorf("fetch blob: id of %d bytes", len(d.id))
	}
	d.body = d.disk.read(d.file())
	if d.isComplete() {
		return d.body, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.giveUp, d.written, d.wrote = time.AfterFunc(fetchTimeout, cancel), len(d.body), time.Now()
	defer d.giveUp.Stop()
	err := c.try(ctx, &d.route, func(ctx context.Context, l *link) error {
		return l.call(ctx, stallTimeout, always, d.resume)
	})
	if d.written > 0 {
		d.save()
	}
	if err != nil {
		return nil, fmt.Errorf("fetch blob %x: %w", d.id, err)
	}
	memory.Release(len(d.body))
	return d.body, nil
}

// file names the download on disk.
func (d *download) file() string {
	if d.base != nil {
		return chainFile(d.base)
	}
	return hex.EncodeToString(d.id)
}

func (d *download) isComplete() bool { return d.base == nil && hasID(d.body, d.id) }

func (d *download) restart() { d.body, d.written = nil, 0 }

func (d *download) save() {
	d.disk.write(d.file(), d.written, d.body[d.written:])
	d.written, d.wrote = len(d.body), time.Now()
}

// resume fetches the rest of the blob from one coordinator.
func (d *download) resume(ctx context.Context, w *watchdog) error {
	resumed := len(d.body) > 0
	err := d.receive(ctx, w)
	if d.base != nil && status.Code(err) == codes.DataLoss {
		return &finalError{err}
	}
	if err == nil && (d.base != nil || d.isComplete()) ||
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
func (d *download) receive(ctx context.Context, w *watchdog) error {
	omit := uint64(len(d.tail))
	stream, err := w.link.GetBlob(ctx,
		&choirv1.BlobRequest{Id: d.id, Base: d.base, Offset: uint64(len(d.body)), Omit: omit})
	if err != nil {
		return err
	}
	var total uint64
	for first := true; first || uint64(len(d.body))+omit < total; first = false {
		m, err := stream.Recv()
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
				return &finalError{err}
			}
		}
		if err := d.add(m.Data, total); err != nil {
			return err
		}
		w.expect(stallTimeout, "the coordinator stopped sending")
	}
	if missing := int(total) - len(d.body); missing > 0 && !d.addTail(missing) {
		return d.receive(ctx, w)
	}
	return nil
}

// addTail completes the blob with the end of its tail, and reports whether that is right.
func (d *download) addTail(bytes int) bool {
	whole := append(d.body, d.tail[len(d.tail)-bytes:]...)
	d.tail = nil
	if !hasID(whole, d.id) {
		return false
	}
	d.body = whole
	return true
}

func (d *download) admit(total uint64) error {
	if d.fits == nil || total < memory.Large || total > maxBlob {
		return nil
	}
	return d.fits(int64(total))
}

// add appends a chunk.
func (d *download) add(chunk []byte, total uint64) error {
	size := uint64(len(d.body)) + uint64(len(chunk))
	switch {
	case total > maxBlob:
		return fmt.Errorf("blob of %d bytes is too large", total)
	case size > total || len(chunk) == 0 && size < total:
		return fmt.Errorf("chunk of %d bytes after %d of %d", len(chunk), len(d.body), total)
	case size <= uint64(cap(d.body)):
	case size <= memory.Large:
		d.body = append(make([]byte, 0, min(total, memory.Large)), d.body...)
	default: // so much has come that the size is believed
		d.body = append(make([]byte, 0, total), d.body...)
	}
	if len(d.body)%freeEvery+len(chunk) >= freeEvery {
		memory.Release(freeEvery) // the chunks so far
	}
	d.body = append(d.body, chunk...)
	if time.Since(d.wrote) > keepAfter && size < total {
		d.save()
	}
	if len(d.body) > d.most {
		d.most, d.route.advanced = len(d.body), true
		d.giveUp.Reset(fetchTimeout)
		if d.progress != nil {
			d.progress(size, total)
		}
	}
	return nil
}
