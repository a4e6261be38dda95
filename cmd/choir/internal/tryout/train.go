package tryout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"

	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"

	"golang.org/x/sync/errgroup"
)

// trial trains one candidate in all ways.
type trial struct {
	Config
	name       string
	experiment simulate.Experiment // without data and partition
	data       *dataset.Dataset    // with the candidate's features
	nodes      []node              // those that have test rows

	federated, pooled trained
	alone             []model.Evaluation // by node; empty if the node learnt nothing

	mu          sync.Mutex // guards the fields below, and calls of Progress
	done, round int        // finished runs; the federation's last round
}

// trained is the outcome of a run.
type trained struct {
	*simulate.Result
	model *model.Model
}

// try trains a candidate and measures its models.
func (r *Result) try(ctx context.Context, c Config, f *fleet, one candidate) (*Model, error) {
	t, err := newTrial(c, f, one)
	if err != nil {
		return nil, err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(runtime.GOMAXPROCS(0))
	all := together(t.data, f.nodes)
	g.Go(func() (err error) {
		t.federated, err = t.run(ctx, all, partition.Settings{Kind: "natural"}, simulate.RunConfig{
			Progress: func(p simulate.Point) { t.report(func() { t.round = p.Round }) }})
		return err
	})
	g.Go(func() (err error) {
		t.pooled, err = t.run(ctx, all, oneNode, simulate.RunConfig{Workers: 1})
		return err
	})
	for i := range t.nodes {
		g.Go(func() error { return t.runAlone(ctx, i) })
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	if r.task, err = task.OfModel(t.federated.model); err != nil {
		return nil, err
	}
	m := t.measure(r)
	m.candidate = one
	return m, nil
}

var oneNode = partition.Settings{Nodes: 1}

// newTrial gives the candidate the defaults of a job, and makes its features.
func newTrial(c Config, f *fleet, one candidate) (*trial, error) {
	d := one.job.Complete(job.Basis{Schema: f.data.Schema})
	view, err := jobspec.View(&d.Settings, f.data.Schema)
	if err != nil {
		return nil, err
	}
	t := &trial{Config: c, name: one.name, experiment: simulate.Experiment{Name: "try",
		Evaluation: simulate.EvaluationSettings{Every: int(d.Rounds)}}}
	d.ToExperiment(&t.experiment)
	for _, n := range f.nodes {
		if len(n.test) > 0 {
			t.nodes = append(t.nodes, n)
		}
	}
	t.alone = make([]model.Evaluation, len(t.nodes))
	t.data, err = f.data.WithInputsByBatch(view.Inputs())
	return t, err
}

// run trains on a data set.
func (t *trial) run(
	ctx context.Context, d *dataset.Dataset, nodes partition.Settings, cfg simulate.RunConfig,
) (out trained, err error) {
	x := t.experiment
	x.Own.Data, x.Partition, cfg.Seed = d, nodes, t.Seed
	cfg.Model = func(file []byte) (err error) {
		out.model, err = model.Decode(file)
		return err
	}
	defer t.report(func() { t.done++ })
	out.Result, err = simulate.Run(ctx, x, cfg)
	return out, cmp.Or(errors.Unwrap(err), err) // without the experiment's name
}

// runAlone trains on the rows of one node, and evaluates the model on its test rows. A node whose
// training diverges has no model.
func (t *trial) runAlone(ctx context.Context, i int) error {
	n := &t.nodes[i]
	if len(n.train) == 0 {
		t.report(func() { t.done++ })
		return nil
	}
	own := n.own(t.data)
	got, err := t.run(ctx, own, oneNode, simulate.RunConfig{Workers: 1})
	if errors.Is(err, model.ErrDiverged) {
		return nil
	} else if err != nil {
		return fmt.Errorf("%s alone: %w", n.name, err)
	}
	asked, err := task.OfModel(got.model)
	if err == nil {
		t.alone[i] = onTest(asked, got.model.Predictor(), got.model.Network.Outputs(), own)
	}
	return err
}

// report changes the progress and passes it on.
func (t *trial) report(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
	if t.Progress != nil {
		t.Progress(t.name, t.done, len(t.nodes)+2, t.round)
	}
}
