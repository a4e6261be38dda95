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

	sending func(node string) // lets tests hold up a node's updates; may be nil
}

// Run plays a file. It keeps nothing: the nodes' directories are gone when it returns.
func Run(ctx context.Context, f *File, c Config) (_ *Result, err error) {
	p, err := newPlayer(ctx, f.table, f.nodes, c)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	if err := p.begin(ctx, f.periods[:f.first]); err != nil {
		return nil, err
	}
	for i := f.first; i < len(f.periods); i++ {
		scored, err := p.play(ctx, f.periods[i], c.Feedback)
		if err == nil && i+1 < len(f.periods) { // no rows would score the last run
			scored.Night, err = p.night(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("period %s: %w", f.periods[i].name, err)
		}
		if c.Progress != nil {
			c.Progress(scored)
		}
	}
	return p.result(f, c), nil
}

// period has the rows of one period.
type period struct {
	name string
	at   float64 // its place on the chart's axis
	rows [][]row // by node, the oldest first
}

// player plays periods, and keeps their scores.
type player struct {
	*fleet
	scorer  *scorer
	first   *firstModel
	opening Night // the job's first run
	periods []*Period
}

func newPlayer(ctx context.Context, t *table, nodes []string, c Config) (*player, error) {
	s, err := newScorer(t.schema)
	if err != nil {
		return nil, err
	}
	s.calibration = jobspec.Declare(c.Job.Spec).Privacy.Protects() && meanratio.Covers(t.schema)
	f, err := startFleet(ctx, t, nodes, c)
	return &player{fleet: f, scorer: s}, err
}

// ErrNoRelease says that the rows before the first scored period gave no model.
var ErrNoRelease = errors.New("the first run released no model")

// begin imports the periods that are not scored, and trains the first model on them.
func (p *player) begin(ctx context.Context, periods []period) (err error) {
	for _, one := range periods {
		for node, rows := range one.rows {
			if err := p.importRows(ctx, node, one.name, rows); err != nil {
				return err
			}
			p.scorer.learn(p.table.labels(rows))
			p.nodes[node].customers.questions(p.table, rows)
		}
	}
	if p.opening, err = p.submit(ctx); err != nil {
		return err
	}
	if p.opening.Release == 0 {
		return fmt.Errorf("%w: %s", ErrNoRelease, p.opening.Reason)
	}
	if p.first, err = p.loadFirst(ctx, p.opening.Release); err != nil {
		return err
	}
	p.scorer.repeats = p.first.repeats
	return nil
}

// play scores a period, and then gives the nodes its rows.
func (p *player) play(ctx context.Context, one period, feedback bool) (*Period, error) {
	scored := &Period{Name: one.name, at: one.at}
	var arrived []string
	for node, rows := range one.rows {
		labels, questions := p.table.labels(rows), p.nodes[node].customers.questions(p.table, rows)
		served, predictions, err := p.ask(ctx, node, questions, p.first.repeats)
		if err != nil {
			return nil, err
		}
		first, err := p.first.answer(p.table, questions)
		if err != nil {
			return nil, err
		}
		scored.add(p.scorer, questions, labels, served, first)
		if feedback {
			err = p.giveFeedback(ctx, node, predictions)
		} else {
			err = p.importRows(ctx, node, one.name, rows)
		}
		if err != nil {
			return nil, err
		}
		arrived = append(arrived, labels...)
	}
	p.scorer.learn(arrived)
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

// row has a text for each column of a table, written so that it needs no flags. A missing value is
// empty.
type row []string

func newTable(s *schemas.Schema) *table {
	t := &table{schema: s}
	if s.LabelColumn().Kind == schemas.ID {
		t.history = historyOf(s)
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

func (t *table) labels(rows []row) []string {
	labels := make([]string, len(rows))
	for i, r := range rows {
		labels[i] = r[t.label]
	}
	return labels
}
