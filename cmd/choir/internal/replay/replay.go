// Package replay plays a dated file through a federation with a recurring job, period by period.
// Each period is scored from the answers that the nodes serve, before its rows reach them. Then the
// rows arrive, the job runs, and the nodes take or refuse its release.
//
//	file, err := replay.Read(source)
//	result, err := replay.Run(ctx, file, replay.Config{Job: job})
//
// Nodes and coordinators are the deployed ones, from package federation. On their clock every
// period lasts a day, however long it is in the file.
package replay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/meanratio"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// Day is how far the federation's clock moves for each period, and so the job's every.
const Day = 24 * time.Hour

// Config says how to play a file.
type Config struct {
	Job *choirv1.SubmitJobRequest // of a job that Adapt has changed
	// the encoders that the job names
	Encoders encoderloader.Files
	// scored rows arrive as feedback on their predictions, instead of as imports
	Feedback     bool
	Coordinators int           // 0 means 1
	Log          *slog.Logger  // of nodes and coordinators
	Progress     func(*Period) // called after each scored period; may be nil

	OnUpload func(node string) // lets tests hold up a node's updates; may be nil
}

// Run plays a file. It keeps nothing: the nodes' directories are gone when it returns.
func Run(ctx context.Context, f *File, c Config) (_ *Result, err error) {
	p, err := NewPlayer(ctx, f.table, f.nodes, c)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	if err := p.Begin(ctx, f.periods[:f.first]); err != nil {
		return nil, err
	}
	for i := f.first; i < len(f.periods); i++ {
		scored, err := p.Play(ctx, f.periods[i], c.Feedback)
		if err == nil && i+1 < len(f.periods) { // no rows would score the last run
			scored.Activity, err = p.NextDay(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("period %s: %w", f.periods[i].Name, err)
		}
		if c.Progress != nil {
			c.Progress(scored)
		}
	}
	return p.result(f, c), nil
}

// Batch has the rows of one period.
type Batch struct {
	Name string
	x    float64 // its place on the chart's axis
	Rows [][]Row // by node, the oldest first
}

// Player plays periods, and keeps their scores.
type Player struct {
	*Fleet
	scorer   *scorer
	first    *firstModel
	firstRun Activity // the job's first run
	periods  []*Period
}

func NewPlayer(ctx context.Context, t *table, nodes []string, c Config) (*Player, error) {
	s, err := newScorer(t.schema)
	if err != nil {
		return nil, err
	}
	s.calibration = jobspec.Declare(c.Job.Spec).Privacy.Protects() && meanratio.Covers(t.schema)
	f, err := startFleet(ctx, t, nodes, c)
	return &Player{Fleet: f, scorer: s}, err
}

// ErrNoRelease says that the rows before the first scored period gave no model.
var ErrNoRelease = errors.New("the first run released no model")

// Begin imports the periods that are not scored, and trains the first model on them.
func (p *Player) Begin(ctx context.Context, periods []Batch) (err error) {
	for _, one := range periods {
		for node, rows := range one.Rows {
			if err := p.Import(ctx, node, one.Name, rows); err != nil {
				return err
			}
			p.scorer.observe(p.table.labels(rows))
			p.Members[node].customers.queries(p.table, rows)
		}
	}
	if p.firstRun, err = p.Submit(ctx); err != nil {
		return err
	}
	if p.firstRun.Release == 0 {
		return fmt.Errorf("%w: %s", ErrNoRelease, p.firstRun.Reason)
	}
	if p.first, err = p.loadFirstModel(ctx, p.firstRun.Release); err != nil {
		return err
	}
	p.scorer.repeats = p.first.repeats
	return nil
}

// Play scores a period, and then gives the nodes its rows.
func (p *Player) Play(ctx context.Context, one Batch, feedback bool) (*Period, error) {
	scored := &Period{Name: one.Name, x: one.x}
	var arrived []string
	for node, rows := range one.Rows {
		labels, queries := p.table.labels(rows), p.Members[node].customers.queries(p.table, rows)
		served, pending, err := p.predict(ctx, node, queries, p.first.repeats)
		if err != nil {
			return nil, err
		}
		first, err := p.first.predict(p.table, queries)
		if err != nil {
			return nil, err
		}
		scored.add(p.scorer, queries, labels, served, first)
		if feedback {
			err = p.sendFeedback(ctx, node, pending)
		} else {
			err = p.Import(ctx, node, one.Name, rows)
		}
		if err != nil {
			return nil, err
		}
		arrived = append(arrived, labels...)
	}
	p.scorer.observe(arrived)
	scored.summarise(p.scorer)
	p.periods = append(p.periods, scored)
	return scored, nil
}

// table says what the texts of a row mean.
type table struct {
	schema  *schemas.Schema // of the nodes' tables
	columns []string        // those of the schema that files have
	label   int             // index in columns

	history *schemas.Column // that a recommender reads; nil for other labels
	owner   int             // index in columns of the customer, if there is a history
}

// Row has a text for each column of a table, written so that it needs no flags. A missing value is
// empty.
type Row []string

func newTable(s *schemas.Schema) *table {
	t := &table{schema: s}
	if s.LabelColumn().Kind == schemas.ID {
		t.history = historyColumn(s)
	}
	for _, c := range s.Columns {
		if c.Name == s.Label {
			t.label = len(t.columns)
		}
		if t.history != nil && c.Name == t.history.By {
			t.owner = len(t.columns)
		}
		if c.Of == "" {
			t.columns = append(t.columns, c.Name)
		}
	}
	return t
}

func (t *table) labels(rows []Row) []string {
	labels := make([]string, len(rows))
	for i, r := range rows {
		labels[i] = r[t.label]
	}
	return labels
}
