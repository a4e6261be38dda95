package rounds

import (
	"bytes"
	"context"
	"fmt"

	"choir.example/coordinator/state"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// PublicSet is a CSV file with the job's schema whose rows its coordinators may see. The validation
// set measures releases. FedDF distils on the public set, and FLTrust trains on it.
type PublicSet struct {
	field string // key in the job's specification
	CSV   []byte
}

// TakePublicSets returns the sets in a request and writes their ids into the job's specification.
func TakePublicSets(req *choirv1.SubmitJobRequest) (sets []PublicSet, err error) {
	if req.Spec == nil {
		return nil, nil // state.CheckSpec reports this
	}
	for _, s := range []struct {
		PublicSet
		id *[]byte
	}{{PublicSet{"validation", req.Validation}, &req.Spec.Validation},
		{PublicSet{"public", req.Public}, &req.Spec.Public}} {
		if len(*s.id) > 0 {
			return nil, fmt.Errorf("the specification names a %s set; send the set itself with it", s.field)
		}
		if len(s.CSV) > 0 {
			id := blob.ID(s.CSV)
			*s.id = id[:]
			sets = append(sets, s.PublicSet)
		}
	}
	return sets, nil
}

// CheckPublicSets parses a job and reads its sets once, so that a bad row is reported before
// training.
func (rs *Rounds) CheckPublicSets(spec *choirv1.JobSpec, sets []PublicSet) error {
	p, err := ParseJob(spec, &rs.Config)
	if err != nil {
		return err
	}
	for _, s := range sets {
		if p.Schema == nil {
			return fmt.Errorf("%s: rows are of a schema, and the job has none", s.field)
		}
		rows, err := s.rows(p.Schema, spec)
		switch {
		case err != nil:
			return err
		case len(rows) == 0:
			return fmt.Errorf("%s: no rows", s.field)
		case s.field == "public" && p.rootSize > len(rows):
			return fmt.Errorf("robust: root is %d, and public has %d rows; omit root to use them all",
				p.rootSize, len(rows))
		}
	}
	return nil
}

// rows reads the set. In a job of no rounds only a student reads public rows, without labels.
func (s PublicSet) rows(
	schema *schemas.Schema, spec *choirv1.JobSpec,
) (rows []schemas.Row, err error) {
	// numbers in a set have a decimal point, whatever format the original file used
	how := readers.CSV{Numbers: dialects.NumbersPoint, AsIs: true, // its submitter has judged it
		Unlabelled: s.field == "public" && spec.GetRounds() == 0}
	limit := jobspec.MaxPublicRows(schema)
	_, err = how.Read(bytes.NewReader(s.CSV), s.field, schema, func(_ int, row schemas.Row) error {
		if len(rows) == limit && schema.ImageInput() == "" {
			return fmt.Errorf("coordinators take at most %d rows with such texts; give fewer", limit)
		}
		if len(rows) == limit {
			return fmt.Errorf("coordinators take at most %d images of this size; give fewer", limit)
		}
		rows = append(rows, row)
		return nil
	})
	return rows, err
}

// publicRows fetches a set and returns its rows, with vectors where a column has an encoder.
func (rs *Rounds) publicRows(
	ctx context.Context, field string, schema *schemas.Schema, spec *choirv1.JobSpec, id []byte,
) ([]schemas.Row, error) {
	csv, err := rs.blobs.Get(ctx, state.Digest(id))
	if err != nil {
		return nil, abandonf("the %s set is lost: %v", field, err)
	}
	rows, err := PublicSet{field, csv}.rows(schema, spec)
	if err != nil {
		return nil, abandon(err)
	}
	return rows, rs.putVectors(ctx, spec, state.Digest(id), schema, rows)
}

// publicExamples returns a job's public rows as the model sees them, or nothing if it has none.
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
		return nil, nil, abandonf("statistics %v are lost: %v", j.Statistics, err)
	}
	t, err := schemas.DecodeStatistics(p.Schema, body)
	if err != nil {
		return nil, nil, abandon(err)
	}
	x, y = t.Matrix(rows)
	return x, y, nil
}

// rootDataset returns the first public examples, as many as FLTrust trains on.
func (p *ParsedJob) rootDataset(x, y []float32) ([]float32, []float32) {
	if p.rootSize == 0 || p.rootSize >= len(y) {
		return x, y
	}
	return x[:p.rootSize*p.Schema.Features()], y[:p.rootSize]
}

// rootDatasetSize returns how many public rows FLTrust trains on; 0 means all.
func rootDatasetSize(spec *choirv1.JobSpec) (int, error) {
	s, err := jobspec.Settings(spec)
	if err != nil {
		return 0, err
	}
	return s.Robust.Root, nil
}
