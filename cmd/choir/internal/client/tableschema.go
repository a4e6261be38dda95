package client

import (
	"cmp"
	"context"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/tablespec"
	choirv1 "choir.example/proto/choir/v1"
)

// TableSchema returns the schema that a node's table needs for a job, including any pending job
// update. The status must come from GetJob. The result is nil for a job without a schema.
func (f *Federation) TableSchema(
	ctx context.Context, t *cli.Terminal, job *choirv1.JobStatus,
) (*schemas.Schema, error) {
	spec := cmp.Or(job.PendingSpec, job.Spec, &choirv1.JobSpec{})
	if jobspec.IsOutline(spec) {
		whole, err := f.Blob(ctx, t, spec.SchemaBlob, "downloading the schema")
		if err != nil {
			return nil, err
		}
		spec = &choirv1.JobSpec{Name: spec.Name, Schema: whole}
	}
	schema, err := jobspec.Schema(spec)
	if schema == nil || err != nil {
		return nil, err
	}
	settings, err := tablespec.Parse(job.TableSettings)
	if err != nil {
		return nil, err
	}
	return settings.Table(schema)
}
