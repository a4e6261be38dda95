package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Copy is the state of a download that writes a blob directly to a file, one chunk at a time. The
// caller must verify the file.
type Copy struct {
	ID []byte
	To io.WriterAt
	// Written is the number of bytes already written, from which the download resumes. If it
	// exceeds the blob's length, the download restarts from 0.
	Written int64
	// Progress is called once the blob's length is known, and again after each chunk. If it returns
	// an error, the copy stops.
	Progress func(done, total int64) error

	route   route
	timeout *time.Timer
}

// Copy downloads the rest of a blob to p.To. It can resume from any coordinator.
func (c *Client) Copy(ctx context.Context, p *Copy) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p.timeout = time.AfterFunc(FetchTimeout, cancel)
	defer p.timeout.Stop()
	err := c.retry(ctx, &p.route, func(ctx context.Context, l *link) error {
		return l.call(ctx, stallTimeout, forever, p.receive)
	})
	if err != nil {
		return fmt.Errorf("fetch blob %x: %w", p.ID, err)
	}
	return nil
}

func (p *Copy) receive(ctx context.Context, w *watchdog) error {
	stream, err := w.link.GetBlob(ctx, &choirv1.BlobRequest{Id: p.ID, Offset: uint64(p.Written)})
	if err != nil {
		return err
	}
	m, err := stream.Recv()
	switch {
	case status.Code(err) == codes.OutOfRange && p.Written > 0:
		p.Written = 0
		return p.receive(ctx, w)
	case err != nil:
		return err
	case m.Total > maxBlob || m.Offset != uint64(p.Written):
		return errors.New("the coordinator sent a different blob from the one requested")
	}
	total := int64(m.Total)
	if err := p.Progress(p.Written, total); err != nil {
		return Permanent(err)
	}
	for {
		if size := p.Written + int64(len(m.Data)); size > total || size == p.Written && size < total {
			return fmt.Errorf("unexpected chunk of %d bytes at offset %d of %d",
				len(m.Data), p.Written, total)
		}
		if _, err := p.To.WriteAt(m.Data, p.Written); err != nil {
			return Permanent(err)
		}
		p.Written, p.route.advanced = p.Written+int64(len(m.Data)), true
		p.timeout.Reset(FetchTimeout)
		if err := p.Progress(p.Written, total); err != nil || p.Written == total {
			return permanentOrNil(err)
		}
		w.expect(stallTimeout, "the coordinator stopped sending")
		if m, err = stream.Recv(); err != nil {
			return err
		}
	}
}

func permanentOrNil(err error) error {
	if err == nil {
		return nil
	}
	return Permanent(err)
}
