package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

const (
	// MaxPushedSets is the largest size of a push's validation and public sets together, in bytes.
	MaxPushedSets = 320 << 20
	// maxPushedJob is the largest job that fits the first message of a push.
	maxPushedJob = 4<<20 - 1<<10
)

// Push submits a job with the file of the model that it starts from. If one message cannot hold the
// job, its sets follow it in parts, which coordinators take from protocol 4 on.
func Push(
	ctx context.Context, to choirv1.RolloutsClient, job *choirv1.SubmitJobRequest, model []byte,
) (*choirv1.SubmitJobReply, error) {
	stream, err := to.Push(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range jobMessages(job) {
		if err = stream.Send(m); err != nil {
			break
		}
	}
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

// jobMessages returns the messages of a push before those of its model.
func jobMessages(job *choirv1.SubmitJobRequest) []*choirv1.PushRequest {
	first := &choirv1.PushRequest_Job{Job: job}
	all := []*choirv1.PushRequest{{Body: first}}
	if proto.Size(job) <= maxPushedJob {
		return all
	}
	first.Job = proto.CloneOf(job)
	first.Job.Validation, first.Job.Public = nil, nil
	for part := range slices.Chunk(job.Validation, ChunkBytes) {
		all = append(all, &choirv1.PushRequest{Body: &choirv1.PushRequest_Validation{Validation: part}})
	}
	for part := range slices.Chunk(job.Public, ChunkBytes) {
		all = append(all, &choirv1.PushRequest{Body: &choirv1.PushRequest_Public{Public: part}})
	}
	return all
}

// NextOfModel returns the next message of a push that is no part of a set. It adds those to
// the job.
func NextOfModel(
	stream interface {
		Recv() (*choirv1.PushRequest, error)
	}, job *choirv1.SubmitJobRequest,
) (*choirv1.PushRequest, error) {
	for {
		m, err := stream.Recv()
		if err != nil || len(m.GetValidation())+len(m.GetPublic()) == 0 {
			return m, err
		}
		job.Validation = append(job.Validation, m.GetValidation()...)
		job.Public = append(job.Public, m.GetPublic()...)
		if len(job.Validation)+len(job.Public) > MaxPushedSets {
			return nil, fmt.Errorf("its sets have more than %d bytes", MaxPushedSets)
		}
	}
}
