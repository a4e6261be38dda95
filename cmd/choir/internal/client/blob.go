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

// Blob fetches a blob and checks it against its id.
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
		return nil, fmt.Errorf("the coordinator sent something else: its digest is %x, not %x", got, id)
	}
	return body, nil
}

// ReadBlob collects a stream of chunks and reports the progress.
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

// Backup opens the stream of a coordinator's state, which ends with ctx. If no coordinator can
// confirm that it is up to date and unconfirmed is true, it takes the first that answers.
func (f *Federation) Backup(ctx context.Context, unconfirmed bool) (*BackupStream, error) {
	s, err := f.openBackup(ctx, false)
	if status.Code(err) == codes.Unavailable && isServerError(err) {
		if !unconfirmed {
			return nil, usererr.WithHint(rpc.RemoteError(err),
				"choir cluster status shows the coordinators' state; "+
					"if their majority is lost, add --unconfirmed to save what one of them knows")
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

// BackupStream is a backup as it arrives, not encrypted.
type BackupStream struct {
	Unconfirmed bool // it may be out of date

	recv func() (*choirv1.BlobChunk, error)
	rest []byte // of the last chunk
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
