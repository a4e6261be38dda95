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
	"choir.example/model/task"
	"choir.example/node/store"
)

// purchases is the history index of a basket recommender. It reads rows in the table's schema, so
// it also has the items that the release lacks.
type purchases struct {
	*basket.Recommender
	// These are offsets in a row of the release's schema. The request's items are row[from:to].
	customer, time, from, to int
	latest                   float64 // the newest time in the table, as stored
	tunedOn                  int     // number of rows when the weights were chosen
	// unavailable has one cache for the release's catalogue, and one for the log's.
	unavailable struct{ shared, local unavailable.Cache }
}

// loadPurchases indexes a table's newest rows, up to `limit` unless that is 0, and chooses the
// mixture's weights. The table may be nil.
func loadPurchases(m *model.Model, table *store.Store, limit int, local bool) (*purchases, error) {
	p := &purchases{Recommender: predictor.NewRecommender(m, basket.NewLog(m.Schema), local)}
	p.Log.Items.Private = looksPersonal
	history := schemas.PurchaseHistory(m.Schema)
	p.customer, _ = m.Schema.Place(history.By)
	p.from, p.to = m.Schema.Place(history.Name)
	p.time = timePlace(m.Schema)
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

// complete gives a request's row the current time if it has none, so that feedback becomes a new
// basket. It reports whether the prediction needs a history that the node lacks.
func (p *purchases) complete(row schemas.Row, now float64) (unknownOwner bool) {
	if math.IsNaN(row[p.time]) {
		row[p.time] = schemas.TimeLike(p.latest, now)
	}
	return row[p.to-1] == 0 && !math.IsNaN(row[p.customer]) && !p.Log.Knows(row[p.customer])
}

// withGuests returns a copy of a purchase log's schema in which the customer may be missing.
func withGuests(s *schemas.Schema) *schemas.Schema {
	lenient := *s
	lenient.Columns = slices.Clone(s.Columns)
	lenient.Columns[schemas.ColumnIndex(s, schemas.PurchaseHistory(s).By)].Required = false
	return &lenient
}

// basketRanker implements predictor.Ranker for the rows of one request.
type basketRanker struct {
	*histories
	rows     []schemas.Row
	lists    []itemList // nil if only the rows hold the request's items
	released *schemas.Catalogue
	shared   bool // whether the request asks for the federated model only
}

// ranker returns the predictor.Ranker for rows that histories.complete has prepared. It returns nil
// unless the model is a basket recommender.
func (r *release) ranker(rows []schemas.Row, lists []itemList, shared bool) predictor.Ranker {
	h := r.histories
	if h == nil || h.baskets == nil || rows == nil {
		return nil
	}
	return basketRanker{h, rows, lists, r.predictor.Catalogue(), shared}
}

// usesLocalSales reports whether the model is a basket recommender that may use the node's own
// popularity and items. They take the place of a personal model.
func (h *histories) usesLocalSales() bool {
	return h != nil && h.baskets != nil && h.deps.Personalises != nil && h.deps.Personalises(h.baskets)
}

func (r basketRanker) Rank(q predictor.Request, k int, w *predictor.Warnings) ([]task.Tensor, error) {
	// Read allowStale first. Once it is false, the index no longer has the erased rows.
	shared := r.shared || r.allowStale.Load()
	r.mu.Lock()
	p, catalogue, cache := r.purchases, r.released, &r.purchases.unavailable.shared
	// A shared prediction must not reveal the node's own items, not even by a missing warning.
	if !shared && r.namesItems(q) {
		catalogue, cache = p.Log.Items.Catalogue(), &p.unavailable.local
	}
	r.mu.Unlock()
	filter, err := predictor.FilterOf(catalogue, q, w)
	if err != nil {
		return nil, err
	}
	exclude := append(cache.IDs(q.Unavailable, catalogue), filter.Exclude...)
	query := basket.Query{K: k, OnlyNew: q.OnlyNew, SharedOnly: shared, Candidates: filter.Candidates}
	items := task.Tensor{Name: "items", Width: k, Texts: make([]string, len(r.rows)*k)}
	scores := task.Tensor{Name: "scores", Width: k, Numbers: make([]float64, len(r.rows)*k)}
	for i, row := range r.rows {
		list := r.itemsOf(i, row[p.from:p.to])
		query.Customer, query.With, query.Exclude = row[p.customer], list.ids, exclude
		if list.raw != nil {
			local, _, _ := catalogue.Find(list.raw) // readItemLists has reported any error
			query.Exclude = append(local, exclude...)
			// The release may have read the first word of a new item's name as another item.
			query.With = slices.DeleteFunc(slices.Clone(list.ids),
				func(id int32) bool { return !slices.Contains(local, id) })
		}
		r.mu.Lock()
		best, shares := p.Recommend(query)
		for rank, item := range best {
			items.Texts[i*k+rank], scores.Numbers[i*k+rank] = p.Log.Items.Name(item), shares[rank]
		}
		r.mu.Unlock()
	}
	return []task.Tensor{items, scores}, nil
}

// namesItems reports whether the request may name items that only the node has. Other requests
// avoid the log's catalogue, which every new item rebuilds.
func (r basketRanker) namesItems(q predictor.Request) bool {
	return q.Exclude != nil || q.Candidates != nil || q.Unavailable != nil ||
		slices.ContainsFunc(r.lists, func(l itemList) bool { return l.raw != nil })
}

// itemsOf returns the items that row i of the request lists. `parsed` is that row's history column.
func (r basketRanker) itemsOf(i int, parsed []float64) (list itemList) {
	if r.lists != nil {
		return r.lists[i]
	}
	for _, id := range parsed {
		if id > 0 {
			list.ids = append(list.ids, int32(id))
		}
	}
	return list
}
