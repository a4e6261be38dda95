package rounds

import (
	"bytes"
	"context"
	"fmt"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// PublicSet is a CSV file of rows that the coordinators are allowed to see. It has the job's
// schema. A job may have two such files. Releases are evaluated on the "validation" file. The
// "public" file is used by FedDF for distillation and by FLTrust for training.
type PublicSet struct {
	field string // "validation" or "public", as in the job specification
	CSV   []byte
}

// TakePublicSets returns the public datasets in a request and writes their blob IDs into the job's
// specification.
func TakePublicSets(req *choirv1.SubmitJobRequest) (sets []PublicSet, err error) {
	if req.Spec == nil {
		return nil, nil // The request has no job specification. state.CheckSpec reports that error later.
	}
	for _, s := range []struct {
		PublicSet
		id *[]byte
	}{{PublicSet{"validation", req.Validation}, &req.Spec.Validation},
		{PublicSet{"public", req.Public}, &req.Spec.Public}} {
		if len(*s.id) > 0 {
			return nil, fmt.Errorf("the specification refers to a %s set by its digest; send the set "+
				"itself with the request instead", s.field)
		}
		if len(s.CSV) > 0 {
			id := blob.ID(s.CSV)
			*s.id = id[:]
			sets = append(sets, s.PublicSet)
		}
	}
	return sets, nil
}

// CheckPublicSets parses a job and reads its public datasets, so that an invalid row is reported
// before training starts.
func (rs *Rounds) CheckPublicSets(spec *choirv1.JobSpec, sets []PublicSet) error {
	p, err := ParseJob(spec, &rs.Config)
	if err != nil {
		return err
	}
	for _, s := range sets {
		if p.Schema == nil {
			return fmt.Errorf("%s: a file of rows requires a schema, but the job has none", s.field)
		}
		rows, err := s.rows(p.Schema, spec)
		switch {
		case err != nil:
			return err
		case len(rows) == 0:
			return fmt.Errorf("%s: the file has no rows", s.field)
		case s.field == "public" && p.rootSize > len(rows):
			return fmt.Errorf("robust: root is %d, but the file of public rows has only %d rows; omit "+
				"root to use all rows",
				p.rootSize, len(rows))
		}
	}
	return nil
}

// rows parses the dataset. In a job with no training rounds, the public set is used only for
// distillation and needs no labels.
func (s PublicSet) rows(
	schema *schemas.Schema, spec *choirv1.JobSpec,
) (rows []schemas.Row, err error) {
	// The client that submitted the job has already converted and validated the file. Its numbers
	// therefore use a decimal point, and validation can be skipped (`AsIs`).
	how := readers.CSV{Numbers: dialects.NumbersPoint, AsIs: true,
		Unlabelled: s.field == "public" && spec.GetRounds() == 0}
	limit := jobspec.MaxPublicRows(schema)
	_, err = how.Read(bytes.NewReader(s.CSV), s.field, schema, func(_ int, row schemas.Row) error {
		if len(rows) == limit && schema.ImageInput() == "" {
			return fmt.Errorf("coordinators accept at most %d rows with these text columns; use fewer rows",
				limit)
		}
		if len(rows) == limit {
			return fmt.Errorf("coordinators accept at most %d images of this size; use fewer images", limit)
		}
		rows = append(rows, row)
		return nil
	})
	return rows, err
}

// publicRows fetches a public dataset and returns its rows. Texts in columns that have an encoder
// are replaced with their embedding vectors.
func (rs *Rounds) publicRows(
	ctx context.Context, field string, schema *schemas.Schema, spec *choirv1.JobSpec, id []byte,
) ([]schemas.Row, error) {
	csv, err := rs.blobs.Get(ctx, state.Digest(id))
	if err != nil {
		return nil, abandonf("cannot load the %s set: %v", field, err)
	}
	rows, err := PublicSet{field, csv}.rows(schema, spec)
	if err != nil {
		return nil, abandon(err)
	}
	return rows, rs.putVectors(ctx, spec, state.Digest(id), schema, rows)
}

// validationRows returns a job's public validation rows, and the schema that they conform to.
func (rs *Rounds) validationRows(
	ctx context.Context, p *ParsedJob,
) (*schemas.Schema, []schemas.Row, error) {
	schema, err := schemas.ParseSchema(p.spec.Schema)
	if err != nil {
		return nil, nil, err
	}
	rows, err := rs.publicRows(ctx, "validation", schema, p.spec, p.spec.Validation)
	return schema, rows, err
}

// publicExamples returns a job's public rows as model inputs and labels, or nil if the job has no
// public set.
func (rs *Rounds) publicExamples(
	ctx context.Context, j *state.Job, p *ParsedJob,
) (x, y []float32, err error) {
	if len(p.spec.Public) == 0 {
		return nil, nil, nil
	}
	rows, err := rs.publicRows(ctx, "public", p.Schema, p.spec, p.spec.Public)
	if err != nil {
		return nil, nil, err
	}
	body, err := rs.blobs.Get(ctx, j.Statistics)
	if err != nil {
		return nil, nil, abandonf("cannot load statistics %v: %v", j.Statistics, err)
	}
	t, err := schemas.DecodeStatistics(p.Schema, body)
	if err != nil {
		return nil, nil, abandon(err)
	}
	x, y = t.Matrix(rows)
	return x, y, nil
}

// rootDataset returns the first p.rootSize public examples. The robust aggregation rule FLTrust
// trains its reference update on these examples, which it calls the root dataset.
func (p *ParsedJob) rootDataset(x, y []float32) ([]float32, []float32) {
	if p.rootSize == 0 || p.rootSize >= len(y) {
		return x, y
	}
	return x[:p.rootSize*p.Schema.Features()], y[:p.rootSize]
}

// rootDatasetSize returns the number of public rows on which the robust aggregation rule FLTrust
// trains its reference update. 0 means all rows.
func rootDatasetSize(spec *choirv1.JobSpec) (int, error) {
	s, err := jobspec.Settings(spec)
	if err != nil {
		return 0, err
	}
	return s.Robust.Root, nil
}
