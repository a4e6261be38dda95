package transport

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"choir.example/node/internal/partial"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Prefetch is the state of a download that writes all or part of a blob to disk, one chunk at a
// time. Fetch later reads the file, verifies it, and downloads whatever is missing or wrong.
type Prefetch struct {
	ID   []byte
	Disk partial.Dir
	Size int // size of the blob; 0 if unknown
	// MaxSize applies only if Size is unknown. A blob that turns out to be larger is not
	// prefetched, and Fetch downloads it later.
	MaxSize int
	Written int // bytes already on disk
	Omit    int // Omit is the number of bytes at the end of the blob that need not be downloaded.
	// Progress, if not nil, is called after each chunk with the size of that chunk (`more`). If the
	// blob's size was unknown, the first call also receives the number of bytes to download
	// (`total`). In all other calls, `total` is 0.
	Progress func(more, total int)

	route   route
	timeout *time.Timer
}

// Prefetch downloads a blob to disk. It stops early, without an error, if the data cannot be
// stored.
func (c *Client) Prefetch(ctx context.Context, p *Prefetch) error {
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

// IsDone reports whether all needed bytes are on disk.
func (p *Prefetch) IsDone() bool { return p.Size > 0 && p.Written+p.Omit >= p.Size }

func (p *Prefetch) receive(ctx context.Context, w *watchdog) error {
	stream, err := w.link.GetBlob(ctx,
		&choirv1.BlobRequest{Id: p.ID, Offset: uint64(p.Written), Omit: uint64(p.Omit)})
	if err != nil {
		return err
	}
	for first := true; !p.IsDone(); first = false {
		m, err := stream.Recv()
		total := 0
		if err == nil && p.Size == 0 {
			if m.Total > uint64(p.MaxSize) || m.Offset >= m.Total {
				return nil
			}
			p.Size, total = int(m.Total), int(m.Total-m.Offset)
		}
		switch {
		case status.Code(err) == codes.OutOfRange:
			return nil
		case err != nil:
			return err
		case len(m.Data) == 0 || first && m.Total != uint64(p.Size):
			return errors.New("the coordinator sent a different blob from the one requested")
		}
		if !p.Disk.Write(hex.EncodeToString(p.ID), p.Written, m.Data) {
			return nil
		}
		if p.Progress != nil {
			p.Progress(len(m.Data), total)
		}
		p.Written += len(m.Data)
		p.route.advanced = true
		p.timeout.Reset(FetchTimeout)
		w.expect(stallTimeout, "the coordinator stopped sending")
	}
	return nil
}
