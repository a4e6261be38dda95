package replay

import (
	"context"
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/job/jobspec"
)

// Batch holds the rows of one period.
type Batch struct {
	Name  string
	x     float64     // x coordinate in charts
	Rows  [][]Row     // indexed by node; oldest row first
	times [][]float64 // parallel to Rows, if they come from a File
	// matured holds the rows whose label delay ends in this period. It is nil without a delay.
	matured [][]Row
	totals  []periodTotals // by node; if not nil, these are scored instead of Rows
}

// Player replays historical rows on a Fleet, one time period after another. It records the
// predictions for each period.
type Player struct {
	*Fleet
	first    *frozenRelease
	firstRun Activity // the job's first run
	periods  []*Period
	orders   []*orders    // by node; nil unless the model recommends from a purchase log
	events   *eventSample // nil unless the rows are an event log
	// calibration adds the ratio of the mean prediction to the mean label to the metrics.
	calibration bool
}

// NewPlayer starts a fleet with the named nodes. The caller must close the player.
func NewPlayer(
	ctx context.Context, schema *schemas.Schema, nodes []string, c Config,
) (_ *Player, err error) {
	p := &Player{
		calibration: jobspec.Declare(c.Job.Spec).Privacy.Protects() && eval.HasMeanRatio(schema)}
	if c.trainsBaskets() && schema.Problem() != schemas.Events {
		for range nodes {
			p.orders = append(p.orders, newOrders(schema))
		}
	}
	p.Fleet, err = StartFleet(ctx, schema, nodes, c)
	return p, err
}

// ErrNoRelease is returned when training on the rows before the first scored period produces no
// release.
var ErrNoRelease = errors.New("the first run did not release a model")

// Begin imports the initial periods, which are used only for training, and trains the first model
// on them.
func (p *Player) Begin(ctx context.Context, batches []Batch) (err error) {
	for _, batch := range batches {
		for node, rows := range batch.Rows {
			if err := p.deliver(ctx, node, batch); err != nil {
				return err
			}
			if p.orders != nil {
				_, err = p.orders[node].add(p.table, rows)
			} else if p.events == nil {
				_, err = p.Members[node].queries(p.table, rows)
			}
			if err != nil {
				return err
			}
		}
	}
	if p.firstRun, err = p.Submit(ctx); err != nil {
		return err
	}
	if p.firstRun.Release == 0 {
		return fmt.Errorf("%w: %s", ErrNoRelease, p.firstRun.Reason)
	}
	p.first, err = p.freezeRelease(ctx, p.firstRun.Release)
	return err
}

// Play replays one period. It requests and records predictions for the period's rows,
// and then delivers the rows to the nodes. If feedback is true, the labels are sent as
// feedback on those predictions. Otherwise the rows are imported. For an event log, see playEvents.
func (p *Player) Play(ctx context.Context, batch Batch, feedback bool) (*Period, error) {
	scored := &Period{Name: batch.Name, x: batch.x, answers: make([][]*answer, len(batch.Rows))}
	for node, rows := range batch.Rows {
		if batch.totals != nil {
			scored.Rows += len(batch.totals[node].queries)
		} else {
			scored.Rows += len(rows)
		}
		if p.events != nil {
			if err := p.playEvents(ctx, node, rows, &scored.Scores); err != nil {
				return nil, err
			}
			continue
		}
		pending, err := p.record(ctx, node, batch, feedback, scored)
		if err != nil {
			return nil, err
		}
		if feedback {
			err = p.sendFeedback(ctx, node, pending)
		} else {
			err = p.deliver(ctx, node, batch)
		}
		if err != nil {
			return nil, err
		}
	}
	p.periods = append(p.periods, scored)
	return scored, nil
}

// record records the predictions for the rows that a node is about to receive. If feedback is true,
// its result is the feedback that delivers those rows.
func (p *Player) record(
	ctx context.Context, node int, batch Batch, feedback bool, into *Period,
) ([]pendingFeedback, error) {
	rows := batch.Rows[node]
	if p.orders != nil {
		if err := p.scoreBaskets(ctx, node, rows, &into.Scores); err != nil || !feedback {
			return nil, err
		}
	}
	queries, err := p.Members[node].queries(p.table, rows)
	if err != nil {
		return nil, err
	}
	var times []float64
	if batch.totals != nil {
		queries, times = batch.totals[node].queries, batch.totals[node].times
	} else if batch.times != nil {
		times = batch.times[node]
	}
	var served []prediction
	var pending []pendingFeedback
	if batch.totals != nil {
		served, err = p.forecast(ctx, node, queries)
	} else {
		served, pending, err = p.predict(ctx, node, queries, p.first.repeats)
	}
	if err != nil || p.orders != nil { // its predictions for single rows only carry the feedback
		return pending, err
	}
	for i, q := range queries {
		if q.customer != nil && !p.first.repeats && q.hasBought(q.Row[p.table.label]) {
			into.Repeated++
			continue
		}
		first, err := p.first.predict(p.table, node, q)
		if err != nil {
			return nil, fmt.Errorf("predict with the first model: %w", err)
		}
		q.features = nil // frees the memory
		a := &answer{query: q, by: [models]prediction{served[i], first}}
		if times != nil {
			a.time = times[i]
		}
		into.answers[node] = append(into.answers[node], a)
	}
	return pending, nil
}
