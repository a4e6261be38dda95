package jobfile

import (
	"cmp"
	"context"
	"io"

	"google.golang.org/protobuf/proto"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// Restart sends the update that restarts a recurring job with its latest settings.
func Restart(
	ctx context.Context, f *client.Federation, present *choirv1.JobStatus, stderr io.Writer,
) (*choirv1.SubmitJobReply, error) {
	spec := proto.CloneOf(cmp.Or(present.PendingSpec, present.Spec))
	spec.Rounds = spec.EveryRounds
	if jobspec.IsOutline(spec) {
		schema, err := f.JobSchema(ctx, spec)
		if err != nil {
			return nil, err
		}
		jobspec.Fill(spec, schema.Encode())
	}
	s := &Submission{SubmitJobRequest: &choirv1.SubmitJobRequest{Spec: spec, Restart: true,
		TableSettings: present.TableSettings}}
	return s.SendUpdate(ctx, f, present, stderr)
}
