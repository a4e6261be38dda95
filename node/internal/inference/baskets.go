package inference

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/basket"
	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/model"
	"choir.example/node/store"
)

// purchases is the history index of a basket recommender. It reads rows in the table's schema, so
// it also has the items that the release lacks.
type purchases struct {
	*basket.Recommender
	schema *schemas.Schema // the release's
	events bool            // whether it describes an event log
	// These are offsets in a row of the release's schema. The request's items are row[from:to].
	at       schemas.EventLayout
	from, to int

	table   *store.Store // may be nil
	limit   int          // the row limit that applied when it was loaded
	related bool         // whether the release can use the table's rows
	latest  float64      // the newest time in the table, as stored
	tunedOn int          // number of rows when the weights were chosen
	// The index has the rows of `snapshot` and `posted`; see basketchanges.go. The snapshot stays
	// open, so that replaced rows can be read. It is nil without a table, or after a failed update.
	snapshot *store.Snapshot
	posted   postedRows
	closed   bool
}

// newPurchases returns an empty index.
func newPurchases(m *model.Model, local bool) *purchases {
	p := &purchases{Recommender: predictor.NewRecommender(m, basket.NewLog(m.Schema), local),
		schema: m.Schema, events: m.Schema.Problem() == schemas.Events, at: schemas.EventPlaces(m.Schema),
		posted: postedRows{}}
	p.Log.Items.Private = looksPersonal
	history := schemas.PurchaseHistory(m.Schema)
	if !p.events {
		p.at.Customer, _ = m.Schema.Place(history.By)
	}
	p.from, p.to = m.Schema.Place(history.Name)
	return p
}

// loadPurchases returns the index of a table, which the caller must close even after an error.
func loadPurchases(m *model.Model, table *store.Store, limit int, local bool) (*purchases, error) {
	p := newPurchases(m, local)
	return p, p.load(table, limit, noPause)
}

// load indexes a table's newest rows, up to `limit` unless that is 0, and chooses the mixture's
// weights. The table may be nil.
func (p *purchases) load(table *store.Store, limit int, pause func() error) error {
	p.table, p.limit = table, limit
	if table == nil {
		return nil
	}
	sn := table.Snapshot()
	p.snapshot = sn
	own := sn.Schema()
	p.related = schemas.PurchaseHistory(own) != nil && schemas.NewTerms(own, p.schema).Related()
	if !p.related {
		return nil
	}
	at := timePlace(own)
	oldest, ties, err := oldestToLoad(sn, at, limit, pause)
	if err != nil {
		return err
	}
	add := func(row schemas.Row) {
		if row[at] == oldest {
			ties--
		}
		if row[at] > oldest || row[at] == oldest && ties >= 0 {
			p.add(own, row, at)
		}
	}
	rows := min(rowsIn(sn), cmp.Or(limit, math.MaxInt))
	p.Log.Load(rows, func() { err = eachRow(sn, pause, add) })
	if err != nil {
		return err
	}
	p.Pause = func() { _ = pause() } // tuning cannot be interrupted, so the error is read below
	p.Tune()
	p.Pause, p.tunedOn = nil, p.Log.Len()
	p.settle()
	return pause()
}

// withCatalogue calls f while the recommender has the table's catalogue to itself. All calls that
// serve requests or settle changes need it. Acquire histories.mu first.
func (p *purchases) withCatalogue(f func() error) error {
	if p.table == nil {
		return f()
	}
	return p.table.Catalogue().Use(func(index *catalogue.Index, _ uint64) error {
		p.SetCatalogue(index)
		return f()
	})
}

// settle does the work that changes would leave to the next request, which reports any error.
func (p *purchases) settle() {
	_ = p.withCatalogue(func() error {
		p.Settle()
		return nil
	})
}

// hold replaces the index's snapshot.
func (p *purchases) hold(sn *store.Snapshot) {
	p.snapshot.Close()
	p.snapshot = sn
	if p.closed {
		sn.Close()
	}
}

// close releases the snapshot. The index, which may be nil, can still serve requests.
func (p *purchases) close() {
	if p != nil && p.snapshot != nil {
		p.snapshot.Close()
		p.closed = true
	}
}

func rowsIn(sn *store.Snapshot) int {
	return sn.Count(store.Train) + sn.Count(store.Validation) + sn.Count(store.Held) + sn.Waiting()
}

// oldestToLoad returns the oldest time among a table's newest `limit` rows, and how many of them
// have that time. An export need not be sorted, so the stored order does not show this.
func oldestToLoad(
	sn *store.Snapshot, at, limit int, pause func() error,
) (oldest float64, ties int, _ error) {
	if limit == 0 || rowsIn(sn) <= limit {
		return math.Inf(-1), 0, nil
	}
	var times []float64
	keepNewest := func() {
		slices.Sort(times)
		times = slices.Delete(times, 0, max(len(times)-limit, 0))
	}
	err := eachRow(sn, pause, func(row schemas.Row) {
		times = append(times, row[at])
		if len(times) >= 2*limit {
			keepNewest()
		}
	})
	keepNewest()
	for ties < len(times) && times[ties] == times[0] {
		oldest, ties = times[0], ties+1
	}
	return oldest, ties, err
}

func eachRow(sn *store.Snapshot, pause func() error, each func(schemas.Row)) error {
	var batch store.Batch
	for block := range sn.Blocks() {
		if err := cmp.Or(pause(), sn.ReadWithWaiting(block, &batch)); err != nil {
			return err
		}
		for i := range batch.Len() {
			each(batch.Row(i))
		}
	}
	return nil
}

// looksPersonal reports whether an item's name seems to hold personal data, as a gift card's may.
// A name without letters is taken to be a barcode.
func looksPersonal(name string) bool {
	return strings.ContainsFunc(name, unicode.IsLetter) && coltype.Personal(name) != ""
}

func timePlace(s *schemas.Schema) (at int) {
	for i := range s.Columns {
		if s.Columns[i].Kind == schemas.Time {
			at, _ = s.Place(s.Columns[i].Name)
		}
	}
	return at
}

func (p *purchases) add(own *schemas.Schema, row schemas.Row, timeAt int) {
	p.Log.Add(own, row, basket.Train)
	if row[timeAt] > p.latest {
		p.latest = row[timeAt]
	}
}

// change adds a row if sign is 1, and removes it if sign is -1. It reports whether it did.
func (p *purchases) change(own *schemas.Schema, row schemas.Row, sign int) bool {
	before := p.Log.Len()
	switch {
	case !p.related || schemas.PurchaseHistory(own) == nil:
	case sign > 0:
		p.add(own, row, timePlace(own))
	default:
		p.Log.Remove(own, row)
	}
	return p.Log.Len() != before
}

// suits reports whether loading with the given row limit would have read the same rows.
func (p *purchases) suits(limit int) bool {
	return limit == p.limit || p.tunedOn < min(limit, p.limit)
}

// outgrown reports whether the index should be loaded again, because many rows were added. Loading
// chooses new weights, and applies the row limit.
func (p *purchases) outgrown() bool { return p.Log.Len() > p.tunedOn*5/4+1000 }

// fillTime gives a request's row the current time if it has none, so that feedback becomes a new
// basket.
func (p *purchases) fillTime(row schemas.Row, now float64) {
	if math.IsNaN(row[p.at.Time]) {
		row[p.at.Time] = schemas.TimeLike(p.latest, now)
	}
}

// stranger reports whether a prediction needs a history that the node lacks, and names the input
// that identifies it. `listsNew` is true if the request lists items that the release lacks.
func (p *purchases) stranger(row schemas.Row, listsNew bool) (input string, unknown bool) {
	session, customer := p.at.Visitor(row)
	input = schemas.PurchaseHistory(p.schema).By
	switch {
	case row[p.to-1] != 0 || !p.at.HasVisitor(row):
		return input, false
	case !p.events:
		return input, !p.Log.Knows(customer)
	case math.IsNaN(session):
		input = p.schema.Columns[slices.IndexFunc(p.schema.Columns,
			func(c schemas.Column) bool { return c.Owner })].Name
	}
	return input, !listsNew && len(p.at.Words(row)) == 0 && !p.Log.KnowsVisitor(session, customer)
}

// withGuests returns a copy of a purchase log's schema in which the customer may be missing.
func withGuests(s *schemas.Schema) *schemas.Schema {
	lenient := *s
	lenient.Columns = slices.Clone(s.Columns)
	by := schemas.PurchaseHistory(s).By
	for i := range lenient.Columns {
		c := &lenient.Columns[i]
		c.Required = c.Required && c.Name != by && !c.Event && (!c.Owner || s.Problem() != schemas.Events)
	}
	return &lenient
}
