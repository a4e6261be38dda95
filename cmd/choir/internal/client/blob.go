package client

import (
	"context"
	"errors"
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/rpc"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Blob downloads a blob and checks that its digest equals id.
func (f *Federation) Blob(
	ctx context.Context, t *cli.Terminal, id []byte, activity string,
) ([]byte, error) {
	stream, err := f.Operators().GetBlob(ctx, &choirv1.BlobRequest{Id: id})
	if err != nil {
		return nil, Explain(err)
	}
	meter := cli.NewMeter(t.Err, activity)
	body, err := ReadBlob(stream.Recv, meter.Bytes)
	meter.Finish()
	if err != nil {
		return nil, err
	}
	if got := blob.ID(body); string(got[:]) != string(id) {
		return nil, fmt.Errorf("the coordinator sent the wrong data: its digest is %x; expected %x",
			got, id)
	}
	return body, nil
}

// ReadBlob concatenates a stream of chunks. If progress is not nil, it is called after each chunk.
func ReadBlob(
	recv func() (*choirv1.BlobChunk, error), progress func(done, total uint64),
) ([]byte, error) {
	var out []byte
	var total uint64
	for {
		m, err := recv()
		if errors.Is(err, io.EOF) {
			if uint64(len(out)) != total {
				return nil, fmt.Errorf("received only %d of %d bytes; try again", len(out), total)
			}
			return out, nil
		}
		if err != nil {
			return nil, Explain(err)
		}
		total = max(total, m.Total)
		out = append(out, m.Data...)
		if progress != nil {
			progress(uint64(len(out)), total)
		}
	}
}

// Backup opens a stream with a backup of a coordinator's state. Cancelling ctx closes the stream.
//
// By default, Backup fails if no coordinator can confirm that its state is up to date. If the
// unconfirmed argument is true, Backup does not fail in that case. It backs up the first
// coordinator that responds, whose state may be out of date.
func (f *Federation) Backup(ctx context.Context, unconfirmed bool) (*BackupStream, error) {
	s, err := f.openBackup(ctx, false)
	if status.Code(err) == codes.Unavailable && isServerError(err) {
		if !unconfirmed {
			return nil, usererr.WithHint(rpc.RemoteError(err),
				"check the coordinators with choir cluster status. If you have lost the majority, add "+
					"--unconfirmed to back up one coordinator's state; that state may be out of date")
		}
		s, err = f.openBackup(ctx, true)
	}
	return s, Explain(err)
}

func (f *Federation) openBackup(ctx context.Context, unconfirmed bool) (*BackupStream, error) {
	stream, err := f.Upkeep().Backup(ctx, &choirv1.BackupRequest{Unconfirmed: unconfirmed})
	if err != nil {
		return nil, err
	}
	first, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	return &BackupStream{Unconfirmed: unconfirmed, recv: stream.Recv, rest: first.Data}, nil
}

// BackupStream reads an unencrypted backup as it arrives from a coordinator.
type BackupStream struct {
	Unconfirmed bool // true if the backup may be out of date

	recv func() (*choirv1.BlobChunk, error)
	rest []byte // unread part of the last chunk
}

func (s *BackupStream) Read(b []byte) (int, error) {
	for len(s.rest) == 0 {
		m, err := s.recv()
		if err != nil {
			return 0, Explain(err)
		}
		s.rest = m.Data
	}
	n := copy(b, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}
