package tryout

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"sync"

	"choir.example/internal/eval/scorecard"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/simulate"
	"choir.example/simulate/dataset"
	"choir.example/simulate/partition"

	"golang.org/x/sync/errgroup"
)

// trial trains one candidate in two ways: federated, and locally on each node. One shop needs only
// the first. The best candidate is later trained on the pooled rows too; see Model.addPooled.
type trial struct {
	Config
	name  string
	job   job.Description  // job settings with all defaults filled in
	data  *dataset.Dataset // data set with the candidate's features
	nodes []node           // nodes that have test rows
	runs  int              // number of training runs

	federated federatedRun
	// each node's personal model; an entry is nil if the node would serve the federated model
	personal []*personal.Model
	local    []*localResult // each node's local training result; an entry is nil if training diverged

	mu sync.Mutex // guards the fields below, and calls of Progress
	// These fields hold the number of finished training runs (`done`) and the latest round of
	// federated training (`round`).
	done, round int
}

// federatedRun is the outcome of federated training.
type federatedRun struct {
	*simulate.Result
	model *model.Model
}

// runTrial trains a candidate and evaluates the resulting models.
func runTrial(outer context.Context, c Config, f *fleet, one candidate) (*Model, error) {
	t, err := newTrial(c, f, one)
	if err != nil {
		return nil, err
	}
	g, ctx := errgroup.WithContext(outer)
	g.SetLimit(runtime.GOMAXPROCS(0))
	g.Go(func() error { return t.runFederation(ctx, withNodeColumn(t.data, f.nodes)) })
	if !f.oneShop {
		for i := range t.nodes {
			g.Go(func() error { return t.runLocal(ctx, i) })
		}
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	s, err := newScorer(t.federated.model, t.data)
	if err != nil {
		return nil, err
	}
	if err := t.personalise(outer); err != nil {
		return nil, err
	}
	m := t.evaluate(s)
	m.candidate, m.Job = one, t.job
	return m, nil
}

// servedScores is like runTrial, but trains and tests only the models that nodes would serve.
func servedScores(ctx context.Context, c Config, f *fleet, one candidate) ([]scorecard.Scores, error) {
	t, err := newTrial(c, f, one)
	if err != nil {
		return nil, err
	}
	t.runs = 1
	if err := t.runFederation(ctx, withNodeColumn(t.data, f.nodes)); err != nil {
		return nil, err
	}
	shared := t.federated.model
	s, err := newScorer(shared, t.data)
	if err := cmp.Or(err, t.personalise(ctx)); err != nil {
		return nil, err
	}
	p := shared.Predictor()
	var perNode []scorecard.Scores
	for i, own := range t.personal {
		perNode = append(perNode, s.test(&t.nodes[i], scorecard.Served(p, own)))
	}
	return perNode, nil
}

// newTrial fills in the candidate's default job settings and prepares its features.
func newTrial(c Config, f *fleet, one candidate) (*trial, error) {
	d := one.job.Complete(job.Basis{Schema: f.data.Schema, Codec: true, Coarse: true, Tails: true,
		Sequences: true})
	view, err := jobspec.View(&d.Settings, f.data.Schema)
	if err != nil {
		return nil, err
	}
	t := &trial{Config: c, name: one.name, job: d, nodes: f.evaluated}
	t.runs = 1
	if !f.oneShop {
		t.runs += len(t.nodes)
	}
	t.local = make([]*localResult, len(t.nodes))
	t.data, err = f.data.WithInputsByBatch(view.Inputs())
	return t, err
}

// runFederation simulates federated training with the job's settings. The data set d must record
// the node to which each row belongs.
func (t *trial) runFederation(ctx context.Context, d *dataset.Dataset) (err error) {
	defer t.updateProgress(func() { t.done++ })
	x := simulate.Experiment{Name: "try", Partition: partition.Settings{Kind: "natural"},
		Evaluation: simulate.EvaluationSettings{Every: int(t.job.Rounds)}}
	t.job.ToExperiment(&x)
	// Disable the simulator's personalisation. trial.personalise trains the personal models later,
	// on each node's own rows.
	x.Own.Data, x.Personalise = d, new(false)
	t.federated.Result, err = simulate.Run(ctx, x, simulate.RunConfig{Seed: t.Seed,
		Progress: func(p simulate.Point) { t.updateProgress(func() { t.round = p.Round }) },
		Model: func(file []byte) (err error) {
			t.federated.model, err = model.Decode(file)
			return err
		}})
	return cmp.Or(errors.Unwrap(err), err) // strip the experiment name from the error
}

// personalise trains each node's personal model, if the job uses personalisation.
func (t *trial) personalise(ctx context.Context) error {
	shared := t.federated.model
	t.personal = make([]*personal.Model, len(t.nodes))
	if !t.job.Personalises() {
		return nil
	}
	var g errgroup.Group
	g.SetLimit(runtime.GOMAXPROCS(0))
	p := shared.Predictor()
	for i, n := range t.nodes {
		g.Go(func() (err error) {
			t.personal[i], err = scorecard.Personalise(ctx, shared, p, pick(t.data.TrainRows, n.train),
				pick(t.data.ValidationRows, n.validation))
			return err
		})
	}
	return g.Wait()
}

// updateProgress calls the given function, which updates the progress counters, and then reports
// the new progress. It holds t.mu throughout.
func (t *trial) updateProgress(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
	if t.Progress != nil {
		t.Progress(t.name, t.done, t.runs, t.round)
	}
}
