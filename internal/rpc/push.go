package rpc

import (
	"context"
	"errors"
	"io"

	choirv1 "choir.example/proto/choir/v1"
)

// Push submits a job with the file of the model that it starts from.
func Push(
	ctx context.Context, to choirv1.RolloutsClient, job *choirv1.SubmitJobRequest, model []byte,
) (*choirv1.SubmitJobReply, error) {
	stream, err := to.Push(ctx)
	if err != nil {
		return nil, err
	}
	err = stream.Send(&choirv1.PushRequest{Body: &choirv1.PushRequest_Job{Job: job}})
	part := &choirv1.BlobChunk{Total: uint64(len(model))}
	for rest := model; err == nil && len(rest) > 0; {
		n := min(len(rest), ChunkBytes)
		part.Data, rest = rest[:n], rest[n:]
		err = stream.Send(&choirv1.PushRequest{Body: &choirv1.PushRequest_Model{Model: part}})
		part = &choirv1.BlobChunk{}
	}
	if err != nil && !errors.Is(err, io.EOF) { // CloseAndRecv returns the reason for io.EOF
		return nil, err
	}
	return stream.CloseAndRecv()
}
