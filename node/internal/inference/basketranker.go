package inference

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/model/task"
)

// basketRanker implements predictor.Ranker for the rows of one request.
type basketRanker struct {
	*histories
	rows     []schemas.Row
	lists    []itemList // nil if only the rows hold the request's items
	released *schemas.Catalogue
	shared   bool // whether the request asks for the federated model only
	options  catalogueOptions
	// cancelled returns an error once the client has left.
	cancelled func() error
}

// ranker returns the predictor.Ranker for rows that histories.complete has prepared. It returns nil
// unless the model is a basket recommender.
func (r *release) ranker(
	ctx context.Context, rows []schemas.Row, lists []itemList, shared bool,
	options catalogueOptions,
) predictor.Ranker {
	h := r.histories
	if !h.ranks() || rows == nil {
		return nil
	}
	return basketRanker{h, rows, lists, r.predictor.Catalogue(), shared, options, ctx.Err}
}

// ranks reports whether the model is a recommender of baskets or events.
func (h *histories) ranks() bool { return h != nil && h.baskets != nil }

// usesLocalSales reports whether the model is a basket recommender that may use the node's own
// popularity and items. They take the place of a personal model.
func (h *histories) usesLocalSales() bool {
	return h.ranks() && h.deps.Personalises != nil && h.deps.Personalises(h.baskets)
}

func (r basketRanker) Rank(
	q predictor.Request, k int, w *predictor.Warnings,
) ([]task.Tensor, error) {
	// Read allowStale first. Once it is false, the index no longer has the erased rows.
	shared := r.shared || r.allowStale.Load()
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.purchases
	var s *predictor.Selection
	var parsedWith *catalogue.Index
	// selectItems parses the request's lists, and again if the catalogue has been replaced.
	selectItems := func() (err error) {
		if s != nil && p.Catalogue() == parsedWith {
			return nil
		}
		parsedWith = p.Catalogue()
		// A shared prediction must not reveal the node's own items, not even by a missing warning.
		finder := p.Finder(r.released, shared)
		if s != nil {
			return s.Renew(finder, q)
		}
		if q.Filter, err = r.options.filter(parsedWith); err != nil {
			return err
		}
		if values := parsedWith.Unmatched(q.Filter); values != nil {
			w.AddNote(fmt.Sprintf("no product in the catalogue has %.200q", values[0]))
		}
		s, err = predictor.NewSelection(finder, q, len(r.rows), k, w)
		return err
	}
	if err := p.withCatalogue(selectItems); err != nil {
		return nil, err
	}
	searches := false
	for i, row := range r.rows {
		if i > 0 { // let other requests run between the rows of a batch
			r.mu.Unlock()
			r.mu.Lock()
		}
		searches = searches || len(p.at.Words(row)) > 0
		err := p.withCatalogue(func() error {
			if err := cmp.Or(r.cancelled(), selectItems()); err != nil {
				return err
			}
			s.Fill(i, p.Recommender, r.query(p, s.Query, i, shared, w))
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if searches && shared {
		w.AddNote(predictor.TermIgnored(p.schema))
	}
	return s.Outputs(), nil
}

// query adds the visitor and the items of row i to a query.
func (r basketRanker) query(
	p *purchases, q basket.Query, i int, shared bool, w *predictor.Warnings,
) basket.Query {
	row := r.rows[i]
	q.Session, q.Customer = p.at.Visitor(row)
	q.Words = p.at.Words(row)
	q.SharedOnly = shared
	if r.lists == nil {
		q.With = predictor.ListedItems(row[p.from:p.to])
	} else if unknown := p.addList(&q, r.lists[i], r.released); unknown != nil {
		w.Add(schemas.PurchaseHistory(p.schema).Name, i, r.lists[i].unknown(unknown), "skipped")
	}
	return q
}

// addList adds the items that a request lists to a query. It returns the names that are of no use.
// For a purchase log, those do not reveal which items the node sells.
func (p *purchases) addList(q *basket.Query, list itemList, released *schemas.Catalogue) []string {
	q.With = list.ids
	if list.raw == nil {
		return nil
	}
	// readItemLists has reported any error.
	local, unknown, _ := p.Finder(released, q.SharedOnly).Find(list.raw)
	if p.events {
		q.With = local
		return unknown
	}
	listed, unknown, _ := p.Finder(released, true).Find(list.raw)
	// The release may have read the first word of a new item's name as another item.
	slices.Sort(local)
	q.With = slices.DeleteFunc(listed, func(id int32) bool {
		_, found := slices.BinarySearch(local, id)
		return !found && p.Log.Items.Released(id)
	})
	q.Exclude = append(local, q.Exclude...)
	return unknown
}
