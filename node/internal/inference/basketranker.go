package inference

import (
	"context"
	"slices"

	"choir.example/internal/basket"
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
	// cancelled returns an error once the client has left.
	cancelled func() error
}

// ranker returns the predictor.Ranker for rows that histories.complete has prepared. It returns nil
// unless the model is a basket recommender.
func (r *release) ranker(
	ctx context.Context, rows []schemas.Row, lists []itemList, shared bool,
) predictor.Ranker {
	h := r.histories
	if h == nil || h.baskets == nil || rows == nil {
		return nil
	}
	return basketRanker{h, rows, lists, r.predictor.Catalogue(), shared, ctx.Err}
}

// usesLocalSales reports whether the model is a basket recommender that may use the node's own
// popularity and items. They take the place of a personal model.
func (h *histories) usesLocalSales() bool {
	return h != nil && h.baskets != nil && h.deps.Personalises != nil && h.deps.Personalises(h.baskets)
}

func (r basketRanker) Rank(
	q predictor.Request, k int, w *predictor.Warnings,
) ([]task.Tensor, error) {
	// Read allowStale first. Once it is false, the index no longer has the erased rows.
	shared := r.shared || r.allowStale.Load()
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.purchases
	// A shared prediction must not reveal the node's own items, not even by a missing warning.
	soldOut := &p.unavailable.shared
	if !shared {
		soldOut = &p.unavailable.local
	}
	index := p.Catalogue()
	s, err := predictor.NewSelection(p.Finder(r.released, shared), soldOut, q, len(r.rows), k, w)
	if err != nil {
		return nil, err
	}
	searches := false
	for i, row := range r.rows {
		if i > 0 { // let other requests run between the rows of a batch
			r.mu.Unlock()
			r.mu.Lock()
		}
		if err := r.cancelled(); err != nil {
			return nil, err
		}
		if p.Catalogue() != index {
			index = p.Catalogue()
			if err := s.Renew(p.Finder(r.released, shared), soldOut, q); err != nil {
				return nil, err
			}
		}
		query := s.Query
		query.Session, query.Customer = p.at.Visitor(row)
		query.Words, query.SharedOnly = p.at.Words(row), shared
		searches = searches || len(query.Words) > 0
		if r.lists == nil {
			query.With = predictor.ListedItems(row[p.from:p.to])
		} else if unknown := p.addList(&query, r.lists[i], r.released); unknown != nil {
			w.Add(schemas.PurchaseHistory(p.schema).Name, i, r.lists[i].unknown(unknown), "skipped")
		}
		s.Fill(i, p.Recommender, query)
	}
	if searches && shared {
		w.AddNote(predictor.TermIgnored(p.schema))
	}
	return s.Outputs(), nil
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
