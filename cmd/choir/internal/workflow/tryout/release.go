package tryout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/nodesample"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/job"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/simulate/dataset"
)

// Release describes the served model in a result of CompareRelease.
type Release struct {
	Node    string `json:"node"`
	Model   string `json:"model"`
	Version uint64 `json:"release"`
	// Reserved is true for a test split, and false if the test rows are newer than the release.
	Reserved bool `json:"test_split"`
	// Live is the headline of choir node status, if enough later rows have arrived. Recorded is true
	// if all metrics were recorded with it, so that no model was trained for the comparison.
	Live     *livequality.Headline `json:"headline,omitempty"`
	Recorded bool                  `json:"recorded"`
	// Local lists the local models, and Chosen names the best one on the validation rows.
	Local  []LocalModel `json:"alone_models,omitempty"`
	Chosen string       `json:"alone_model,omitempty"`

	retrained, truncated bool   // the personal model is not the served one; see Header.Truncated
	localRows            int64  // the recorded rows on which a local model was scored
	recordedBaseline     string // name of the baseline if Recorded is true
}

const jobsModel = "the job's model"

// LocalModel holds the test metrics of one kind of local model.
type LocalModel struct {
	Name    string  `json:"name"`
	Metrics Metrics `json:"metrics"`
}

// CompareRelease is Run for one node of a real federation. It compares the model that the node
// serves with local models, and calls `begin` before it trains each of them.
func CompareRelease(
	ctx context.Context, s *nodesample.Sample, begin func(string),
) (*Result, error) {
	m, err := model.Decode(s.Release)
	if err != nil {
		return nil, err
	}
	schema, err := m.Schema.WithInputs(schemas.InputsStandard)
	if err != nil {
		return nil, err
	}
	c := Config{Schema: new(*schema)}
	c.Schema.Ignore = nil // there are no files to read these columns from
	r := newResult(c)
	r.Nodes, r.Best = 1, fmt.Sprint("release ", s.Version)
	r.Release = &Release{Node: s.Node, Model: m.Name, Version: s.Version, Reserved: s.Reserved,
		truncated: s.Truncated, Live: cmp.Or(s.Live.Logged, s.Live.Headline)}
	switch {
	case !m.Problem().UsesLog() && needsRecord(s):
		r.concludeFromRecord(schema, s.Live)
		return r, nil
	case len(s.Splits[nodesample.Test].Rows)+len(s.Served) == 0:
		return nil, usererr.WithHint(fmt.Errorf("there are too few test rows to compare the models: "+
			"node %s has none that release %d of %s has not seen", s.Node, s.Version, m.Name),
			r.Release.moreRows(schema))
	case m.Problem().UsesLog():
		r.compareBaskets(&basketTrial{trial: trial{Config: c, name: r.Best},
			served: [][]basket.Outcome{s.Served}, alone: [][]basket.Outcome{s.Local}})
		return r, nil
	case len(s.Splits[nodesample.Train].Rows) == 0:
		return nil, usererr.WithHint(fmt.Errorf("node %s has no rows to train a local model on, "+
			"apart from its test rows", s.Node), "import rows, and compare after the next release")
	}
	f := c.fleetOf(s)
	r.Series, r.Rows.Train, r.Rows.Test = f.series, len(f.data.TrainRows), len(f.data.TestRows)
	r.Rows.Validation = len(f.data.ValidationRows)
	if err := r.scoreServed(ctx, f, m, s); err != nil {
		return nil, err
	}
	for _, one := range localCandidates(f.data, m, s) {
		begin(one.name)
		if err := r.addLocal(ctx, c, f, one); err != nil {
			r.Failed = append(r.Failed, fmt.Sprintf("%s: %v", one.name, err))
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	if r.Models == nil {
		return nil, errors.New(r.Warnings()[0])
	}
	f.addForecast(r.Best, r.BestModel.Federated)
	// Unlike bestLocal, never choose on the test rows: with one node, they would select its model.
	alone := r.selectLocal()
	r.Release.Chosen, r.Models = alone.names[0], []*Model{r.BestModel}
	r.conclude(f, alone, r.BestModel.baselineScores(f))
	r.explain(f)
	return r, nil
}

// fleetOf returns a fleet with the sample's node, and the sample's splits.
func (c Config) fleetOf(s *nodesample.Sample) *fleet {
	when := columnOffset(c.Schema, func(c schemas.Column) bool { return c.Kind == schemas.Time })
	records := func(split nodesample.Split) (all []*record) {
		for i, row := range s.Splits[split].Rows {
			all = append(all, &record{row: row, time: math.NaN()})
			if when >= 0 {
				all[i].time = row[when]
			}
		}
		return all
	}
	train, validation := records(nodesample.Train), records(nodesample.Validation)
	d := &dataset.Dataset{Schema: c.Schema, Tables: c.Schema.Tables(),
		ValidationHas: s.Splits[nodesample.Validation].Has, TestHas: s.Splits[nodesample.Test].Has}
	n := node{name: s.Node, trainVal: slices.Concat(train, validation),
		testRecords: records(nodesample.Test), naive: s.Splits[nodesample.Test].Naive,
		unlisted: s.Unlisted}
	if !s.Reserved && s.Known != nil {
		n.known = scorecard.NewKnown(c.Schema)
		n.known.Series = n.naive != nil
		row := make(schemas.Row, c.Schema.Values())
		for _, label := range s.Known {
			row[c.Schema.LabelPlace()] = label
			n.known.Add([]schemas.Row{row})
		}
	}
	n.train, n.validation = appendRows(&d.TrainRows, train), appendRows(&d.ValidationRows, validation)
	n.test = appendRows(&d.TestRows, n.testRecords)
	all, f := slices.Concat(n.trainVal, n.testRecords), &fleet{data: d, nodes: []node{n}}
	f.evaluated = f.nodes
	markGroups(c.Schema, all)
	if found := c.findSeries(all); found != nil && n.naive != nil {
		horizon, _ := schemas.HorizonAndStep(c.Schema.History)
		f.series, found.Horizon = found, series.Format(horizon)
	}
	return f
}

// scoreServed sets r.BestModel to the results of the release, with the node's personal model.
func (r *Result) scoreServed(
	ctx context.Context, f *fleet, m *model.Model, s *nodesample.Sample,
) error {
	d, n, p, own := *f.data, &f.nodes[0], m.Predictor(), s.Personal
	d.Schema, d.Statistics = m.Schema, m.Statistics
	by, err := newScorer(m, &d)
	if err == nil && s.Personalised && own == nil {
		r.Release.retrained = true
		own, err = scorecard.Personalise(ctx, m, p, d.TrainRows, d.ValidationRows)
	}
	if err != nil {
		return err
	}
	r.task = by.Task
	served := scorecard.FixedMix(m, scorecard.Served(p, own))
	b := &Model{Name: r.Best, scorer: by, Nodes: make([]Node, 1), personalised: own != nil,
		predictors:   []scorecard.Predictor{served},
		servedScores: []scorecard.Scores{by.test(n, served)},
		sharedScores: []scorecard.Scores{by.test(n, scorecard.Shared(p))}}
	b.Federated = scorecard.Combine(r.task, b.servedScores...)
	b.Shared = scorecard.Combine(r.task, b.sharedScores...)
	r.BestModel = b
	return nil
}

// localCandidates adds the job's own model to the usual candidates, so that a better architecture
// does not count as a gain from federation. The job's privacy settings do not apply.
func localCandidates(d *dataset.Dataset, m *model.Model, s *nodesample.Sample) []candidate {
	all := candidates(d)
	for i := range all {
		all[i].job.Repeats = m.Network.Repeats()
	}
	if s.Job == nil {
		return all
	}
	own, err := job.FromSpec(s.Job)
	listed := slices.ContainsFunc(all, func(c candidate) bool {
		usual := c.job.Complete(job.Basis{Schema: d.Schema, Tails: true, Sequences: true})
		return reflect.DeepEqual(usual.Architecture, own.Architecture) && usual.Inputs == own.Inputs &&
			reflect.DeepEqual(usual.Local, own.Local)
	})
	if err != nil || listed {
		return all
	}
	c := candidate{name: jobsModel, job: job.Defaults()}
	c.job.Architecture, c.job.Inputs, c.job.Head = own.Architecture, own.Inputs, own.Head
	c.job.Local, c.job.Architecture.Frozen = own.Local, nil
	return append(all, c)
}

// addLocal trains a local model, and appends its results to r.Models and r.Release.Local.
func (r *Result) addLocal(ctx context.Context, c Config, f *fleet, one candidate) error {
	t, err := newTrial(c, f, one)
	if err == nil {
		err = t.runLocal(ctx, 0)
	}
	switch {
	case err != nil:
		return err
	case t.local[0] == nil:
		return model.ErrDiverged
	}
	r.Models = append(r.Models, &Model{Name: one.name, local: t.local})
	r.Release.Local = append(r.Release.Local,
		LocalModel{one.name, scorecard.Combine(r.task, t.local[0].test)})
	return nil
}
