package demo

import (
	"context"
	"fmt"
	"runtime"

	"choir.example/internal/canon/seeds"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"

	"golang.org/x/sync/errgroup"
)

// Baseline trains the job's model on rows in one place. It uses statistics of these rows alone, and
// runs the job's rounds times its local epochs, so it visits each row as often as the federation
// does.
func Baseline(
	ctx context.Context, spec *choirv1.JobSpec, schema *data.Schema, rows []data.Row, name string,
) (*model.Model, error) {
	t, err := data.NewStatistics(schema, data.Collect(schema, rows))
	if err != nil {
		return nil, fmt.Errorf("train %s: %w", name, err)
	}
	return baseline(ctx, spec, t, rows, name)
}

// baseline is Baseline with given statistics.
func baseline(
	ctx context.Context, spec *choirv1.JobSpec, t *data.Statistics, rows []data.Row, name string,
) (*model.Model, error) {
	a, err := jobspec.Algorithm(spec)
	if err != nil {
		return nil, fmt.Errorf("train %s: %w", name, err)
	}
	trainer, err := model.NewTrainer(a.Network, a.Batch)
	if err != nil {
		return nil, fmt.Errorf("train %s: %w", name, err)
	}
	params, cfg := a.Initial(t, spec.Seed), a.Local
	cfg.Epochs *= int(spec.Rounds)
	cfg.Seed = seeds.Derive("choir/baseline/v1", spec.Seed, name, 0)
	x, y := t.Matrix(rows)
	if _, err = trainer.Train(ctx, params, x, y, cfg); err != nil {
		return nil, fmt.Errorf("train %s: %w", name, err)
	}
	return &model.Model{Name: name, Variant: "float32", Network: a.Network, Schema: t.Schema(),
		Statistics: t, Params: params}, nil
}

// Compared has a model's metrics on the rows of all nodes: on the held-out parts for the final
// table, and on the validation parts, on which rounds measure.
type Compared struct {
	Held       Score
	Validation Validated
}

// Baselines trains one model on each part and one on all of them, and measures them on the rows of
// all parts. It returns the mean over the parts' models, and the central model.
func Baselines(
	ctx context.Context, spec *choirv1.JobSpec, schema *data.Schema, parts []data.Parts,
) (local, central Compared, err error) {
	alone, together, err := descriptions[0].baselines(ctx, spec, schema, parts)
	return alone.compared(), together.compared(), err
}

// baselines trains one model on each part and one on all of them. It returns how good the parts'
// models are together, and the central model.
func (d *Description) baselines(
	ctx context.Context, spec *choirv1.JobSpec, schema *data.Schema, parts []data.Parts,
) (local, central Training, err error) {
	all := pool(parts)
	statistics, err := data.NewStatistics(schema, data.Collect(schema, all.Train))
	if err != nil {
		return local, central, fmt.Errorf("train the baselines: %w", err)
	}
	models := make([]*model.Model, len(parts)+1) // the last one sees all rows
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(runtime.GOMAXPROCS(0))
	for i := range models {
		part, name := all, "central"
		if i < len(parts) {
			part, name = parts[i], federation.NodeName(i)
		}
		g.Go(func() (err error) {
			if d.atHome {
				models[i], err = baseline(ctx, spec, statistics, part.Train, name)
			} else {
				models[i], err = Baseline(ctx, spec, schema, part.Train, name)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return local, central, err
	}
	if central, err = d.judge(models[len(parts):], []data.Parts{all}); err != nil {
		return local, central, err
	}
	if d.atHome {
		local, err = d.judge(models[:len(parts)], parts)
		return local, central, err
	}
	var each []Training
	for _, m := range models[:len(parts)] {
		t, err := d.judge([]*model.Model{m}, []data.Parts{all})
		if err != nil {
			return local, central, err
		}
		each = append(each, t)
	}
	return mean(each), central, nil
}

// mean returns the mean of each figure.
func mean(all []Training) (t Training) {
	over := func(of func(Training) []Figure) []Figure {
		sum := append([]Figure(nil), of(all[0])...)
		for i := range sum {
			sum[i].Value = 0
			for _, one := range all {
				sum[i].Value += of(one)[i].Value / float64(len(all))
			}
		}
		return sum
	}
	t.Held = over(func(t Training) []Figure { return t.Held })
	t.Validation = over(func(t Training) []Figure { return t.Validation })
	return t
}

// pool joins the rows of all parts.
func pool(parts []data.Parts) (all data.Parts) {
	for _, p := range parts {
		all.Train = append(all.Train, p.Train...)
		all.Validation = append(all.Validation, p.Validation...)
		all.Held = append(all.Held, p.Held...)
	}
	return all
}
