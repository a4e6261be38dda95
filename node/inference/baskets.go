package inference

import (
	"math"
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/basket"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/unavailable"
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
	latest   float64 // the newest time in the table, as stored
	tunedOn  int     // number of rows when the weights were chosen
	// unavailable has one cache for the release's catalogue, and one for the log's.
	unavailable struct{ shared, local unavailable.Cache }
}

// loadPurchases indexes a table's newest rows, up to `limit` unless that is 0, and chooses the
// mixture's weights. The table may be nil.
func loadPurchases(m *model.Model, table *store.Store, limit int, local bool) (*purchases, error) {
	p := &purchases{Recommender: predictor.NewRecommender(m, basket.NewLog(m.Schema), local)}
	p.Log.Items.Private = looksPersonal
	history := schemas.PurchaseHistory(m.Schema)
	p.schema, p.events, p.at = m.Schema, schemas.IsEventLog(m.Schema), schemas.EventPlaces(m.Schema)
	if !p.events {
		p.at.Customer, _ = m.Schema.Place(history.By)
	}
	p.from, p.to = m.Schema.Place(history.Name)
	if table == nil {
		return p, nil
	}
	sn := table.Snapshot()
	defer sn.Close()
	own := sn.Schema()
	if schemas.PurchaseHistory(own) == nil || !schemas.NewTerms(own, m.Schema).Related() {
		return p, nil
	}
	at := timePlace(own)
	oldest, ties, err := oldestToLoad(sn, at, limit)
	if err != nil {
		return nil, err
	}
	err = eachRow(sn, func(row schemas.Row) {
		if row[at] == oldest {
			ties--
		}
		if row[at] > oldest || row[at] == oldest && ties >= 0 {
			p.add(own, row)
		}
	})
	p.Tune()
	p.tunedOn = p.Log.Len()
	return p, err
}

// oldestToLoad returns the oldest time among a table's newest `limit` rows, and how many of them
// have that time. An export need not be sorted, so the stored order does not show this.
func oldestToLoad(sn *store.Snapshot, at, limit int) (oldest float64, ties int, _ error) {
	rows := sn.Count(store.Train) + sn.Count(store.Validation) + sn.Count(store.Held) + sn.Waiting()
	if limit == 0 || rows <= limit {
		return math.Inf(-1), 0, nil
	}
	var times []float64
	keepNewest := func() {
		slices.Sort(times)
		times = slices.Delete(times, 0, max(len(times)-limit, 0))
	}
	err := eachRow(sn, func(row schemas.Row) {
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

func eachRow(sn *store.Snapshot, each func(schemas.Row)) error {
	var batch store.Batch
	for block := range sn.Blocks() {
		if err := sn.ReadWithWaiting(block, &batch); err != nil {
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

func (p *purchases) add(own *schemas.Schema, row schemas.Row) {
	p.Log.Add(own, row, basket.Train)
	if time := row[timePlace(own)]; time > p.latest {
		p.latest = time
	}
}

// outdated reports whether the index should be loaded again, because the setting for local sales
// has changed or many rows were added. Loading chooses new weights, and applies the row limit.
func (p *purchases) outdated(local bool) bool {
	return p != nil && (p.Local != local || p.Log.Len() > p.tunedOn*5/4+1000)
}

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
		c.Required = c.Required && c.Name != by && !c.Event && (!c.Owner || !schemas.IsEventLog(s))
	}
	return &lenient
}
