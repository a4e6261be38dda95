package coordinator

import (
	"errors"

	"choir.example/coordinator/internal/blobs"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/state"
	"choir.example/internal/textencoder"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// encodersService receives the text encoders that jobs will reference. This is the only way in
// which coordinators obtain encoders; they never contact a model hub.
type encodersService struct {
	choirv1.UnimplementedEncodersServer
	*Coordinator
}

// Put stores an encoder on a majority of the coordinators. An encoder that no job references is
// deleted after orphanBlobAge.
func (c encodersService) Put(stream choirv1.Encoders_PutServer) error {
	const doing = "store encoder"
	first, err := stream.Recv()
	switch {
	case err != nil:
		return err
	case len(first.Id) != len(state.Digest{}) || first.Total > textencoder.MaxBytes:
		return status.Errorf(codes.InvalidArgument,
			"%s: expected the encoder's digest and a size of at most %d bytes", doing,
			textencoder.MaxBytes)
	}
	id, asks := state.Digest(first.Id), first.Total == 0
	if !asks {
		if err := c.take(id, first, stream.Recv); err != nil {
			return err
		}
	}
	_, err = c.rounds.HoldEncoder(stream.Context(), id)
	if err != nil && !(asks && errors.Is(err, blobs.ErrMissing)) {
		return encoderError(doing, err)
	}
	return stream.SendAndClose(&choirv1.PutEncoderReply{Stored: err == nil})
}

func (c encodersService) take(
	id state.Digest, first *choirv1.BlobChunk, recv func() (*choirv1.BlobChunk, error),
) error {
	if err := c.rounds.Memory.CheckEncoder(int64(first.Total)); err != nil {
		return status.Errorf(codes.FailedPrecondition, "store encoder: %v", err)
	}
	err := c.blobs.PutStream(id, first, recv)
	if _, own := errors.AsType[*blobs.LocalDiskError](err); own {
		return status.Errorf(codes.Unavailable, "store encoder: %v", err)
	} else if err != nil {
		return status.Errorf(codes.InvalidArgument, "store encoder: %v", err)
	}
	return nil
}

// encoderError converts an error from storing a text encoder to a gRPC error. The code is
// InvalidArgument if the encoder is invalid. Otherwise it is Unavailable, which makes the client
// try another coordinator.
func encoderError(doing string, err error) error {
	if errors.Is(err, rounds.ErrEncoder) {
		return status.Errorf(codes.InvalidArgument, "%s: %v", doing, err)
	}
	return status.Errorf(codes.Unavailable, "%s: %v", doing, err)
}

// liveEncoders returns the encoders of all jobs and of the releases that nodes may install. Jobs
// that have ended are included, because they may be continued.
func liveEncoders(s *state.State) (ids []state.Digest) {
	for _, j := range s.Jobs {
		for _, spec := range j.Specs() {
			ids = append(ids, state.EncoderBlobs(spec)...)
		}
	}
	for _, rs := range s.Releases {
		for _, rel := range rs {
			if len(rel.Encoders) > 0 && !rel.Deleted && (rel.Withheld() == "" || rel.Hold != nil) {
				ids = append(ids, rel.Encoders...)
			}
		}
	}
	return ids
}
