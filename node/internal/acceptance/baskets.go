package acceptance

import (
	"cmp"
	"context"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/present/metricfmt"
	"choir.example/model"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

const basketMetric = "NDCG@10"

// ClaimLog waits until no other evaluation holds a purchase log, because a log has every row of its
// table. Call `done` when the log is no longer needed.
func (e *Evaluator) ClaimLog(ctx context.Context) (done func(), _ error) {
	select {
	case e.logSlot <- struct{}{}:
		return func() { <-e.logSlot }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Recommender returns a basket recommender as the node would serve it with basis b.
func (e *Evaluator) Recommender(m *model.Model, log *basket.Log, b Basis) *basket.Recommender {
	r := predictor.NewRecommender(m, log, e.Personalises(b))
	r.Pause = e.Server.Pauser()
	return r
}

// sameTargets reports false if a basket recommender and another model predict different purchases.
func sameTargets(a, b *model.Model) bool {
	if !a.Problem().UsesLog() && !b.Problem().UsesLog() {
		return true
	}
	return a.Problem() == b.Problem() && a.Network.Repeats() == b.Network.Repeats()
}

// compareOnBaskets compares two basket recommenders on the node's newest baskets. Both get the new
// release's basis, so that a job can turn personalisation off without being rejected.
func (e *Evaluator) compareOnBaskets(
	old, m *model.Model, rows *examples.Reader, b Basis, margin float64,
) (_ *regression, evaluated int, _ error) {
	done, _ := e.ClaimLog(context.Background()) // this context never ends
	defer done()
	log, err := rows.Purchases(old.Schema)
	if err != nil {
		return nil, 0, err
	}
	before := e.Recommender(old, log, b).Validate()
	if old.Schema.Digest() != m.Schema.Digest() { // the baskets are the same, but not the item ids
		if log, err = rows.Purchases(m.Schema); err != nil {
			return nil, 0, err
		}
	}
	now := e.Recommender(m, log, b).Validate()
	c := eval.Compare(lossByCustomer(before), lossByCustomer(now))
	if len(now) < minRows || !c.Worse(margin, basket.MinEffect()) {
		return nil, len(now), nil
	}
	was, is := basketMetrics(before), basketMetrics(now)
	found := &regression{basketMetric, is.Log().Newest(), was.All.Served, is.All.Served, ""}
	if was.New.Served-is.New.Served > found.was-found.is {
		found.title, found.was, found.is = basketMetric+" for new items", was.New.Served, is.New.Served
	}
	return found, len(now), nil
}

func lossByCustomer(outcomes []basket.Outcome) (losses []float32) {
	numbers, groups := map[float64]int{}, []int(nil)
	for _, o := range outcomes {
		if _, known := numbers[o.Customer]; !known {
			numbers[o.Customer] = len(numbers)
		}
		losses, groups = append(losses, float32(o.Loss())), append(groups, numbers[o.Customer])
	}
	return sumByGroup(losses, groups)
}

func basketMetrics(outcomes []basket.Outcome) *metricfmt.Baskets {
	sum := basket.Sum(outcomes)
	return metricfmt.BasketsOf(sum.Examples, sum.Sums)
}

// refreshBaskets evaluates a served basket recommender and a local model. New rows change which
// baskets are the newest, so the two are always measured together: once per release, and when the
// table's size changes by more than a quarter. The local model is not kept.
func (e *Evaluator) refreshBaskets(ctx context.Context, m *model.Model, version uint64) error {
	known := e.results.get(m.Name)
	rows, err := e.RowsFor(m.Schema, known.Basis)
	if err != nil {
		return err
	}
	defer rows.Close()
	size := rows.Snapshot().Count(store.Train) + rows.Snapshot().Count(store.Validation)
	change, personalised := size-known.BasketRows, e.Personalises(known.Basis)
	if known.Release == version && known.Personalised == personalised &&
		4*max(change, -change) <= known.BasketRows {
		return nil
	}
	ctx, stop := rows.Watch(ctx)
	defer stop()
	found, err := e.measureBaskets(ctx, m, rows, known.Basis)
	if err = cmp.Or(rows.Err(), err); err != nil {
		return err
	}
	e.saveLocal(m.Name, nil, rows.Snapshot()) // an earlier release may have been a sequence model
	e.updateResult(m.Name, func(w *savedResult) {
		w.Result = Result{Model: m.Name, Metric: basketMetric, Release: version, Baskets: found,
			Refused: w.Refused}
		if found != nil {
			w.Federated, w.Local = &found.All.Served, found.All.Local
		}
		w.BasketRows, w.Personalised, w.ValidationRows, w.TrainingDigest = size, personalised, 0, ""
	})
	return nil
}

// measureBaskets returns nil if the node has too few baskets to hold any out. It omits the local
// model if that does not fit in memory.
func (e *Evaluator) measureBaskets(
	ctx context.Context, m *model.Model, rows *examples.Reader, b Basis,
) (found *metricfmt.Baskets, err error) {
	need := fitBytes(m)
	if !e.TrainLocal || e.checkFit(m, rows) != nil {
		need = 0
	}
	err = e.withLogMemory(ctx, rows, need, func(ctx context.Context) (err error) {
		found, err = e.validateBaskets(ctx, m, rows, b, need > 0)
		return err
	})
	return found, err
}

// fitBytes returns the memory that a local basket model needs. basket.Fit holds a model, and each
// count as an int32, as an int64 and in a float64 matrix.
// For events, the visitors' paths and the decoded pairs take the matrix's place.
func fitBytes(m *model.Model) int64 {
	counts := basket.CountsLen
	if m.Problem() == schemas.Events {
		counts = basket.EventCountsLen
	}
	return int64(4*len(m.Params) + 20*counts(m.Network.Outputs()))
}

// checkFit returns an error if the node's memory has no room for a local model. An event log is then
// indexed twice, for predictions and for the comparison.
func (e *Evaluator) checkFit(m *model.Model, rows *examples.Reader) error {
	const bytesPerEvent = 48
	need, sn := fitBytes(m), rows.Snapshot()
	if m.Problem() == schemas.Events {
		need += 2 * bytesPerEvent * int64(sn.Count(store.Train)+sn.Count(store.Validation))
	}
	return e.Examples.CheckModel(need+e.Examples.CatalogueExcess(), 0)
}

// withLogMemory runs a background task that holds a purchase log and `need` more bytes.
func (e *Evaluator) withLogMemory(
	ctx context.Context, rows *examples.Reader, need int64, do func(context.Context) error,
) error {
	e.Pauser(ctx)() // a round holds a log of its own
	ctx, yield := context.WithCancelCause(ctx)
	defer yield(nil)
	need += e.Examples.LogBytes(rows.Snapshot())
	freeMemory, err := e.Claim(ctx, need, func() { yield(errYielded) })
	if err != nil {
		return err
	}
	defer freeMemory()
	freeLog, err := e.ClaimLog(ctx)
	if err != nil {
		return context.Cause(ctx)
	}
	defer freeLog()
	return do(ctx)
}

func (e *Evaluator) validateBaskets(
	ctx context.Context, m *model.Model, rows *examples.Reader, b Basis, withLocal bool,
) (*metricfmt.Baskets, error) {
	log, err := rows.Purchases(m.Schema)
	if err != nil {
		return nil, err
	}
	served := e.Recommender(m, log, b)
	found := basketMetrics(served.Validate())
	if found == nil || !withLocal || ctx.Err() != nil {
		return found, context.Cause(ctx)
	}
	local := scorecard.LocalRecommender(log, served.Repeats)
	local.Pause = e.Server.Pauser() // using `served` here would keep its memory during the fit
	for i, s := range basketMetrics(local.Validate()).Slices() {
		if s.Count() > 0 {
			found.Slices()[i].Local = &s.Served
		}
	}
	return found, nil
}
