package rounds

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"choir.example/coordinator/state"
	"choir.example/internal/canon/seeds"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/stopping"
	"choir.example/internal/platform/memory"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// candidates returns the models that a job may release: the variants of the last round's model, and
// those of the best round's if the job wants the best and it differs. The served model follows if
// the job has trained further from it.
func (rs *Rounds) candidates(ctx context.Context, job string) ([]*choirv1.Variant, error) {
	j := rs.Replica.State().Jobs[job]
	p, err := rs.ParsedJob(j)
	if err != nil {
		return nil, err
	}
	out, err := rs.compressed(ctx, j, p, j.Model)
	if err != nil {
		return nil, err
	}
	if out, err = rs.withBest(ctx, p, j, out); err != nil || j.Served.IsZero() {
		return out, err
	}
	if slices.ContainsFunc(out,
		func(v *choirv1.Variant) bool { return bytes.Equal(v.Blob, j.Served[:]) }) {
		return out, nil
	}
	return append(out, &choirv1.Variant{Name: state.VariantFloat32, Blob: j.Served[:]}), nil
}

// withBest adds the variants of the best round's model to those of the last one's.
func (rs *Rounds) withBest(
	ctx context.Context, p *ParsedJob, j *state.Job, out []*choirv1.Variant,
) ([]*choirv1.Variant, error) {
	if !jobspec.ReleasesBest(p.spec) || j.Best.Round == 0 {
		return out, nil
	}
	best, err := rs.compressed(ctx, j, p, j.Best.Model)
	if err != nil {
		return nil, err
	}
	for i := range best {
		// models that compress to the same variant are equally good, and the log takes a candidate only
		// once
		if bytes.Equal(best[i].Blob, out[i].Blob) {
			return out, nil
		}
	}
	return append(out, best...), nil
}

// publish commits the release of a job whose rounds are closed. Only digests and sums go into the
// log, which decides by exact integers whether a variant passes its gate.
// spent says why a private job ends early, if it does.
func (rs *Rounds) publish(ctx context.Context, term uint64, job, spent string) error {
	s := rs.Replica.State()
	j := s.Jobs[job]
	if s.WhyUnapproved(j, rs.Config.Now()) != "" {
		return rs.Replica.Pause(ctx, restingAgain)
	}
	p, err := rs.ParsedJob(j)
	if err != nil {
		return err
	}
	spec := p.spec
	cmd := &choirv1.PublishRelease{Job: job, Term: term, Spent: spent}
	if spec.EveryMs > 0 || j.Limits.Until != 0 {
		cmd.TimeMs = rs.Config.Now().UnixMilli()
	}
	if len(spec.Validation) > 0 || state.UsesSyntheticRows(spec) {
		if err := rs.evaluatePublic(ctx, j, spec, cmd); err != nil {
			return err
		}
	} else {
		winner, _, _ := j.Winner(spec)
		names := jobspec.Variants(spec)
		cmd.Round, cmd.Evaluation = winner.Round, j.Closed(spec.Rounds+1).Key(job)
		for i, id := range winner.Variants {
			file, err := rs.blobs.Open(ctx, id)
			if err != nil {
				return &abandonError{fmt.Sprintf("variant %s is lost: %v", names[i], err)}
			}
			file.Close()
			cmd.Variants = append(cmd.Variants,
				&choirv1.Variant{Name: names[i], Blob: id[:], Bytes: uint64(file.Size())})
		}
	}
	return rs.ProposeAsLeader(ctx,
		&choirv1.Command{Body: &choirv1.Command_PublishRelease{PublishRelease: cmd}})
}

// evaluatePublic measures the candidates on public or made-up rows and writes into the
// command which round's model to release.
func (rs *Rounds) evaluatePublic(
	ctx context.Context, j *state.Job, spec *choirv1.JobSpec, cmd *choirv1.PublishRelease,
) error {
	vs, err := rs.candidates(ctx, j.Name)
	if err != nil {
		return err
	}
	measure, err := rs.measurer(ctx, j, spec)
	if err != nil {
		return err
	}
	for _, v := range vs {
		m, err := rs.LoadModel(ctx, state.Digest(v.Blob))
		if err != nil {
			return err
		}
		if m.Schema == nil {
			return &abandonError{fmt.Sprintf("variant %s has no schema", v.Name)}
		}
		e, err := measure(m)
		if err != nil {
			return &abandonError{err.Error()}
		}
		v.Evaluation = evaluationSum(0, e)
	}
	if i := slices.IndexFunc(vs,
		func(v *choirv1.Variant) bool { return bytes.Equal(v.Blob, j.Served[:]) }); i >= 0 {
		cmd.Served = vs[i].Evaluation
	}
	n := len(jobspec.Variants(spec))
	last, best := vs[:n], vs[n:len(vs)/n*n] // without the served model at the end
	cmd.Validation, cmd.Round, cmd.Variants = spec.Validation, j.Trained, last
	if len(best) > 0 && better(spec, best[0], last[0]) {
		cmd.Round, cmd.Variants = j.Best.Round, best
	}
	return nil
}

// measurer returns the function that evaluates a job's candidates: on its public validation set, or
// else on made-up rows.
func (rs *Rounds) measurer(
	ctx context.Context, j *state.Job, spec *choirv1.JobSpec,
) (func(*model.Model) (model.Evaluation, error), error) {
	if state.UsesSyntheticRows(spec) {
		float, err := rs.LoadModel(ctx, j.Model)
		if err != nil {
			return nil, err
		}
		x, y := madeUpExamples(float, seeds.Derive("choir/gates/v1", spec.Seed, j.Name, j.Trained))
		return func(m *model.Model) (model.Evaluation, error) {
			t, err := task.OfModel(m)
			if err != nil {
				return model.Evaluation{}, err
			}
			x, y := x, y
			if m.Schema.Inputs() != float.Schema.Inputs() { // the student of a model with raw inputs
				if _, x, y, err = float.Statistics.Standardised(x, y); err != nil {
					return model.Evaluation{}, err
				}
			}
			return task.Evaluate(t, m.Predictor(), m.Network.Outputs(), x, y), nil
		}, nil
	}
	schema, err := data.ParseSchema(spec.Schema)
	if err != nil {
		return nil, err
	}
	rows, err := rs.publicRows(ctx, "validation", schema, spec, spec.Validation)
	if err != nil {
		return nil, err
	}
	return func(m *model.Model) (model.Evaluation, error) {
		return task.EvaluateRows(m, rows, data.NewHoldings(schema, rows))
	}, nil
}

// better reports whether variant a did better than b on a public set.
func better(spec *choirv1.JobSpec, a, b *choirv1.Variant) bool {
	judge := jobspec.Task(spec)
	point := func(e *choirv1.EvaluationSum) stopping.Point {
		sum := &model.Evaluation{Examples: e.Examples, Correct: e.Correct, Loss: e.Loss,
			Positives: e.Positives, Negatives: e.Negatives, Sums: e.Sums}
		return stopping.PointOf(0, 0, sum, task.Values(judge, sum))
	}
	return jobspec.Stop(spec).Better(judge, point(a.Evaluation), point(b.Evaluation))
}

// LoadModel fetches and decodes a model, with or without a schema.
func (rs *Rounds) LoadModel(ctx context.Context, id state.Digest) (*model.Model, error) {
	body, err := rs.blobs.Get(ctx, id)
	if err != nil {
		return nil, &abandonError{fmt.Sprintf("model %v is lost: %v", id, err)}
	}
	defer memory.Release(len(body))
	m, err := model.DecodeAny(body)
	if err != nil {
		return nil, &abandonError{fmt.Sprintf("model %v: %v", id, err)}
	}
	return m, nil
}
