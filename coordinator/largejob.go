package coordinator

import (
	"context"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// commandHeadroom is the number of bytes to leave free when checking whether a submitted job fits
// in a Raft log entry. Three fields are added after the check: the user who submitted the job, the
// time, and the digest of the starting model's weights.
const commandHeadroom = 256 + 80

// offloadSchema moves a job's schema into a blob if the job is too large for a Raft log entry. A
// job that fits is left unchanged.
func (c *Coordinator) offloadSchema(ctx context.Context, cmd *choirv1.SubmitJob) error {
	schema := cmd.Spec.Schema
	entry := &choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: cmd}}
	entry.Act = &choirv1.Act{Key: make([]byte, commandHeadroom)}
	_, err := state.Encode(entry)
	if err == nil {
		return nil
	}
	if len(schema) > 0 {
		cmd.Spec = proto.CloneOf(cmd.Spec)
		if err = jobspec.Outline(cmd.Spec); err == nil {
			_, err = state.Encode(entry)
		}
	}
	if err != nil {
		return status.Errorf(codes.InvalidArgument,
			"submit job: %v; list fewer values in the job's where setting", err)
	}
	if _, err := c.rounds.StoreBlob(ctx, schema); err != nil {
		return rpcError("submit job", err)
	}
	return nil
}

// schemaBlob returns the digest of the blob that holds a job's schema. It returns the zero digest
// if the schema is stored in the log.
func schemaBlob(spec *choirv1.JobSpec) (id state.Digest) {
	copy(id[:], spec.SchemaBlob)
	return id
}
