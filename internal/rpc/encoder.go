package rpc

import (
	"context"
	"errors"
	"io"
	"slices"

	choirv1 "choir.example/proto/choir/v1"
)

// PutEncoder uploads a text encoder's file to the coordinators and reports whether they have stored
// it. If file is empty, it only checks whether they already have the encoder. progress may be nil.
func PutEncoder(
	ctx context.Context, to choirv1.EncodersClient, id [32]byte, file []byte,
	progress func(done, total uint64),
) (stored bool, _ error) {
	stream, err := to.Put(ctx)
	if err != nil {
		return false, err
	}
	part, done := &choirv1.BlobChunk{Id: id[:], Total: uint64(len(file))}, 0
	if len(file) == 0 {
		err = stream.Send(part)
	}
	for chunk := range slices.Chunk(file, ChunkBytes) {
		part.Data = chunk
		if err = stream.Send(part); err != nil {
			break
		}
		part, done = new(choirv1.BlobChunk), done+len(chunk)
		if progress != nil {
			progress(uint64(done), uint64(len(file)))
		}
	}
	// Send returns io.EOF if the server has ended the stream. CloseAndRecv below then returns the
	// server's actual error.
	if err != nil && !errors.Is(err, io.EOF) {
		return false, err
	}
	reply, err := stream.CloseAndRecv()
	return reply.GetStored(), err
}
