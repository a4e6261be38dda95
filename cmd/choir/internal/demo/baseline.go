package demo

import (
	"context"
	"fmt"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/eval/standalone"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
	"choir.example/simulate/federation"
)

// trainBaseline trains the job's model on the given rows without a federation. If `statistics` is
// nil, it computes column statistics from the training rows. The number of passes over the rows is
// capped at the job's number of rounds, because demos run fewer rounds than a normal job.
func trainBaseline(ctx context.Context, spec *choirv1.JobSpec, schema *schemas.Schema,
	statistics *schemas.Statistics, rows datasets.Parts, name string) (_ *model.Model, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("train %s: %w", name, err)
		}
	}()
	if statistics == nil {
		if statistics, err = schemas.NewStatistics(schema, schemas.Collect(schema, rows.Train)); err != nil {
			return nil, err
		}
	}
	a, err := jobspec.Algorithm(spec)
	if err != nil {
		return nil, err
	}
	m := &model.Model{Name: name, Variant: "float32", Network: a.Network, Schema: statistics.Schema(),
		Statistics: statistics, Params: a.Initial(statistics, spec.Seed)}
	var from standalone.Examples
	if from.Task, err = task.OfModel(m); err != nil {
		return nil, err
	}
	from.X, from.Y = statistics.Matrix(rows.Train)
	x, y := statistics.Matrix(rows.Validation)
	has := schemas.NewHoldings(schema, slices.Concat(rows.Train, rows.Validation)).Before(rows.Validation)
	from.Validate = func(p task.Predictor) (model.Evaluation, error) {
		return task.Evaluate(from.Task, p, a.Network.Outputs(), x, y, has...), nil
	}
	cfg := standalone.ForJob(a, spec.Rounds, jobspec.StopRule(spec))
	cfg.Passes = min(cfg.Passes, int(spec.Rounds))
	cfg.Pass.Seed = seeds.Derive("choir/baseline/v1", spec.Seed, name, 0)
	if _, err = standalone.Train(ctx, cfg, m.Params, from); err != nil {
		return nil, err
	}
	return m, nil
}

// baselines trains a local model on each node's rows and a pooled model on all rows. It returns the
// combined metrics of the local models, and the metrics of the pooled model.
func (d *Description) baselines(
	ctx context.Context, spec *choirv1.JobSpec, schema *schemas.Schema, parts []datasets.Parts,
) (local, central Training, err error) {
	all := poolRows(parts)
	// By default, each model computes its own column statistics, and `statistics` stays nil. Some
	// demos, however, evaluate each local model only on its own node's rows. In those demos, all
	// models share the same statistics, so that their results can be combined.
	var statistics *schemas.Statistics
	if d.localTestOnly {
		if statistics, err = schemas.NewStatistics(schema, schemas.Collect(schema, all.Train)); err != nil {
			return local, central, fmt.Errorf("train the baselines: %w", err)
		}
	}
	// one local model per node, followed by the pooled model
	models := make([]*model.Model, len(parts)+1)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(runtime.GOMAXPROCS(0))
	for i := range models {
		part, name := all, "central"
		if i < len(parts) {
			part, name = parts[i], federation.NodeName(i)
		}
		g.Go(func() (err error) {
			models[i], err = trainBaseline(ctx, spec, schema, statistics, part, name)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return local, central, err
	}
	if central, err = d.evaluate(parts, models[len(parts)]); err != nil {
		return local, central, err
	}
	if d.localTestOnly {
		local, err = d.evaluate(parts, models[:len(parts)]...)
		return local, central, err
	}
	var each []Training
	for _, m := range models[:len(parts)] {
		t, err := d.evaluate(parts, m)
		if err != nil {
			return local, central, err
		}
		each = append(each, t)
	}
	return meanMetrics(each), central, nil
}

// meanMetrics returns the mean of each metric.
func meanMetrics(all []Training) (t Training) {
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

// poolRows concatenates the rows of all nodes, split by split.
func poolRows(parts []datasets.Parts) (all datasets.Parts) {
	for _, p := range parts {
		all.Train = append(all.Train, p.Train...)
		all.Validation = append(all.Validation, p.Validation...)
		all.Held = append(all.Held, p.Held...)
	}
	return all
}
