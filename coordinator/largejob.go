package coordinator

import (
	"context"

	"choir.example/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// commandHeadroom bounds the bytes that a command gets later: for its person and time, and for the
// weights of the job's first model.
const commandHeadroom = 256 + 80

// offloadSchema moves the schema of a job that is too large for a log entry into a blob. Other jobs
// stay as they are, so older nodes can take part in them.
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
		return status.Errorf(codes.InvalidArgument, "submit job: %v; list fewer values in where", err)
	}
	if speaks := c.replica.State().Speaks(); !protocol.LargeJobs.In(speaks) {
		return status.Errorf(codes.FailedPrecondition, "submit job: a schema of %d bytes needs "+
			"protocol %d, and the coordinators have agreed on %d; upgrade all of them",
			len(schema), protocol.LargeJobs.Version(), speaks)
	}
	if _, err := c.rounds.StoreBlob(ctx, schema); err != nil {
		return rpcError("submit job", err)
	}
	return nil
}

// schemaBlob returns the blob with a job's schema, zero if the log has the schema.
func schemaBlob(spec *choirv1.JobSpec) (id state.Digest) {
	copy(id[:], spec.SchemaBlob)
	return id
}
