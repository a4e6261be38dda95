package acceptance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/nodesample"
	"choir.example/internal/eval/scorecard"
	"choir.example/model"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

const (
	// maxSampleValues limits the training rows of a sample to 512 MiB. Each other split gets a
	// quarter of that, and at most maxRows rows.
	maxSampleValues = 1 << 26
	maxTestBaskets  = 5000
)

// Sample passes to `add` the rows on which the owner can compare a served release with local
// training. Rows after `arrival` are newer than the release. Test rows keep their texts.
// Sample saves no result, so it affects neither what the node serves nor what it sends.
func (e *Evaluator) Sample(
	ctx context.Context, m *model.Model, arrival examples.Mark, live livequality.Record,
	add func(nodesample.Split, nodesample.Rows) error,
) (h nodesample.Header, err error) {
	h.Live = live
	known := e.results.get(m.Name)
	rows, err := e.RowsFor(m.Schema, Basis{Train: known.Basis.Train})
	if err != nil {
		return h, err
	}
	defer rows.Close()
	ctx, stop := rows.Watch(ctx)
	defer stop()
	native, err := m.Native()
	if err == nil {
		h.Release, err = native.Encode()
	}
	if err == nil && known.Job != nil {
		h.Job = &choirv1.JobSpec{}
		err = proto.Unmarshal(known.Job, h.Job)
	}
	if err != nil {
		return h, fmt.Errorf("compare model %s: %w", m.Name, err)
	}
	if m.Problem().UsesLog() {
		h.Reserved = rows.Snapshot().Schema().TestSplit
		h.Served, h.Local, err = e.testBaskets(ctx, m, rows, known.Basis, arrival)
		return h, cmp.Or(rows.Err(), err)
	}
	err = rows.Earlier(arrival, false, func(some []schemas.Row) error {
		for _, row := range some {
			h.Known = append(h.Known, row[m.Schema.LabelPlace()])
		}
		return nil
	})
	if err != nil {
		return h, err
	}
	// Later rows are preferred if a local model has been scored on them, or can be. With histories,
	// the rows of a test split are inputs of later training rows.
	later := live.OverLocal.Rows >= livequality.MinRows || live.Current && h.Known != nil
	h.Reserved = !later && rows.Snapshot().Count(store.Held) > 0 && !m.Schema.Gathers() &&
		m.Schema.History == nil
	h.Personalised = e.Adapts(m)
	if h.Reserved {
		h.Personal = e.PersonalModel(m)
	}
	to := func(s nodesample.Split) func([]schemas.Row, [][]int32) error {
		return func(some []schemas.Row, has [][]int32) error {
			return add(s, nodesample.Rows{Rows: some, Has: has})
		}
	}
	u := examples.Unseen{Held: h.Reserved, Release: arrival, Private: known.Basis.Private}
	limit := maxSampleValues / m.Schema.Values()
	h.Truncated, err = rows.Seen(u, store.Train, limit, to(nodesample.Train))
	if err == nil {
		_, err = rows.Seen(u, store.Validation, min(limit/4, maxRows), to(nodesample.Validation))
	}
	if err == nil {
		h.Unlisted, err = rows.Test(u, min(limit/4, maxRows),
			func(some []schemas.Row, has [][]int32) error {
				b, err := rows.ScoredBatch(some, has)
				return cmp.Or(err, add(nodesample.Test, b))
			})
	}
	return h, cmp.Or(rows.Err(), err)
}

// testBaskets evaluates a basket recommender and a local one on the baskets that neither has seen.
func (e *Evaluator) testBaskets(
	ctx context.Context, m *model.Model, rows *examples.Reader, b Basis, arrival examples.Mark,
) (served, local []basket.Outcome, err error) {
	if err := e.checkFit(m, rows); err != nil {
		return nil, nil, err
	}
	switch earlier, err := rows.StoredUntil(arrival); {
	case err != nil:
		return nil, nil, err
	case earlier.Len() > 0:
	// All rows are newer than the release. Testing on them all would leave the local model empty.
	case rows.Snapshot().Schema().TestSplit:
		arrival.Arrived = math.MaxInt64
	default:
		return nil, nil, errors.New("the node has no rows from before the release to train a local " +
			"model on; compare after the next release")
	}
	err = e.withLogMemory(ctx, rows, fitBytes(m), func(ctx context.Context) error {
		log, err := rows.PurchasesSince(m.Schema, arrival, math.MaxInt64)
		if err != nil {
			return err
		}
		federated := e.Recommender(m, log, b)
		federated.Tune()
		served = federated.TestUnseen(maxTestBaskets)
		if len(served) == 0 || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		alone := scorecard.LocalRecommender(log, federated.Repeats)
		alone.Pause = e.Server.Pauser()
		alone.Tune()
		local = alone.TestUnseen(maxTestBaskets)
		return nil
	})
	return served, local, err
}
