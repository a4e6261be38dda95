package examples

import (
	"errors"
	"math"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/node/store"
)

// Purchases returns the table's purchase log for a basket recommender with the given schema. The
// log holds out its newest baskets itself, so it ignores windows and the random validation split.
// The owner's choices still apply: test rows are omitted, and an import without training rows is
// never counted.
func (r *Reader) Purchases(model *schemas.Schema) (*basket.Log, error) {
	return r.PurchasesSince(model, Mark{Arrived: math.MaxInt64}, noDeadline)
}

// PurchasesSince is like Purchases, but marks the rows that arrived after the given position as
// basket.Test. It omits the rows that arrived after the Unix time `until`.
func (r *Reader) PurchasesSince(model *schemas.Schema, after Mark, until int64) (*basket.Log, error) {
	if schemas.PurchaseHistory(r.snapshot.Schema()) == nil {
		return nil, &ReadError{errors.New("the table's schema has no history of purchases")}
	}
	limit := r.rowLimit(store.Train)
	if rows := r.pool.HistoryRows(); rows > 0 {
		limit = min(limit, rows)
	}
	s, err := r.newest(filter{part: trainAndValidation, from: earliest, until: until, raw: true}, limit)
	if err != nil {
		return nil, err
	}
	r.reserve(0, min(int64(s.n)*holdingBytes, r.maxBytes))
	log, own := basket.NewLog(model), r.snapshot.Schema()
	s.stamped = true
	add := func(row schemas.Row) {
		switch {
		case Mark{s.at.arrived, s.at.position}.Compare(after) > 0:
			log.Add(own, row, basket.Test)
		case r.snapshot.TrainsPrivately(s.block):
			log.Add(own, row, basket.Train)
		default:
			log.Add(own, row, basket.Validate)
		}
	}
	log.Load(s.n, func() { err = Stored{s}.Each(r.Err, add) })
	return log, err
}

// LogBytes returns about how much memory Reader.Purchases needs for a snapshot.
func (p *Pool) LogBytes(sn *store.Snapshot) int64 {
	rows := sn.Count(store.Train) + sn.Count(store.Validation)
	if limit := p.HistoryRows(); limit > 0 {
		rows = min(rows, limit)
	}
	return int64(rows) * holdingBytes
}

// MaxEvaluated returns the maximum number of examples that an evaluation may report.
func (r *Reader) MaxEvaluated() int { return r.rowLimit(store.Validation) }

// HasArrivals reports whether PurchasesSince would mark any row as basket.Test.
func (r *Reader) HasArrivals(after Mark, until int64) (bool, error) {
	s, err := r.count(filter{part: trainAndValidation, from: earliest, first: after.Arrived,
		firstPosition: after.Place + 1, until: until, raw: true})
	return err == nil && s.n > 0, err
}
