package client

import (
	"cmp"
	"context"
	"io"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/tablespec"
	choirv1 "choir.example/proto/choir/v1"
)

// TableSchema returns the schema that a node's table needs for a job, including any pending job
// update. The status must come from GetJob. The result is nil for a job without a schema.
func (f *Federation) TableSchema(
	ctx context.Context, job *choirv1.JobStatus,
) (*schemas.Schema, error) {
	schema, err := f.JobSchema(ctx, cmp.Or(job.PendingSpec, job.Spec, &choirv1.JobSpec{}))
	if schema == nil || err != nil {
		return nil, err
	}
	settings, err := tablespec.Parse(job.TableSettings)
	if err != nil {
		return nil, err
	}
	return settings.Table(schema)
}

// JobSchema returns a job's schema, or nil if it has none. It downloads a large schema.
func (f *Federation) JobSchema(
	ctx context.Context, spec *choirv1.JobSpec,
) (*schemas.Schema, error) {
	if !jobspec.IsOutline(spec) {
		return jobspec.Schema(spec)
	}
	whole, err := f.Blob(ctx, &cli.Terminal{Err: io.Discard}, spec.SchemaBlob, "")
	if err != nil {
		return nil, err
	}
	return schemas.ParseSchema(whole)
}
