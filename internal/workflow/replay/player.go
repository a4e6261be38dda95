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
	Name string
	x    float64 // x coordinate in charts
	Rows [][]Row // indexed by node; oldest row first
	// matured holds the rows whose label delay ends in this period. It is nil without a delay.
	matured [][]Row
}

// Player replays historical rows on a Fleet, one time period after another. It records the
// prediction scores for each period.
type Player struct {
	*Fleet
	scorer   *scorer
	first    *firstModel
	firstRun Activity // the job's first run
	periods  []*Period
	orders   []*orders // by node; nil unless the model is a basket recommender
}

// NewPlayer starts a fleet with the named nodes. The caller must close the player.
func NewPlayer(
	ctx context.Context, schema *schemas.Schema, nodes []string, c Config,
) (*Player, error) {
	s, err := newScorer(schema)
	if err != nil {
		return nil, err
	}
	s.calibration = jobspec.Declare(c.Job.Spec).Privacy.Protects() && eval.HasMeanRatio(schema)
	s.baskets = c.trainsBaskets()
	p := &Player{scorer: s}
	if s.baskets {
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
			p.scorer.observe(p.table.labels(batch.arriving(node)))
			if p.scorer.baskets {
				_, err = p.orders[node].add(p.table, rows)
			} else {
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
	if p.first, err = p.loadFirstModel(ctx, p.firstRun.Release); err != nil {
		return err
	}
	p.scorer.repeats = p.first.repeats
	return nil
}

// Play replays one period. It requests predictions for the period's rows, evaluates them against
// the labels, and then delivers the rows to the nodes. If feedback is true, the labels are sent as
// feedback on those predictions. Otherwise the rows are imported.
func (p *Player) Play(ctx context.Context, batch Batch, feedback bool) (*Period, error) {
	scored := &Period{Name: batch.Name, x: batch.x}
	var arrived []string
	for node, rows := range batch.Rows {
		pending, err := p.score(ctx, node, rows, feedback, &scored.Scores)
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
		arrived = append(arrived, p.table.labels(batch.arriving(node))...)
	}
	p.scorer.observe(arrived)
	scored.summarise(p.scorer)
	p.periods = append(p.periods, scored)
	return scored, nil
}

// score scores the predictions for the rows that a node is about to receive. If feedback is true,
// its result is the feedback that delivers those rows.
func (p *Player) score(
	ctx context.Context, node int, rows []Row, feedback bool, into *Scores,
) ([]pendingFeedback, error) {
	if p.scorer.baskets {
		if err := p.scoreBaskets(ctx, node, rows, into); err != nil || !feedback {
			return nil, err
		}
	}
	queries, err := p.Members[node].queries(p.table, rows)
	if err != nil {
		return nil, err
	}
	served, pending, err := p.predict(ctx, node, queries, p.first.repeats)
	if err != nil || p.scorer.baskets { // its predictions for single rows only carry the feedback
		return pending, err
	}
	first, err := p.first.predict(p.table, queries)
	if err != nil {
		return nil, err
	}
	into.add(p.scorer, queries, p.table.labels(rows), served, first)
	return pending, nil
}
