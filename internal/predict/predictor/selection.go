package predictor

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/model/task"
)

// Selection applies one request's options to a basket.Recommender, and collects the outputs.
type Selection struct {
	// Query holds the options that all rows share. Callers add each row's visitor to a copy.
	Query basket.Query

	items, scores task.Tensor
	reranks       bool
	names         []string // the items to re-rank, as the request spells them
	ids           []int32  // their ids; 0 if the catalogue lacks the item
	omitted       []int    // the positions of excluded items without an id
}

// NewSelection parses a request's lists of items with the catalogue c. k is the number of items to
// recommend for each row.
func NewSelection(c *task.Catalogue, q Request, rows, k int, w *Warnings) (*Selection, error) {
	filter, err := FilterOf(c, q, w)
	if err != nil {
		return nil, err
	}
	s := &Selection{reranks: q.Rerank != nil}
	if s.reranks {
		if err := s.readResults(c, q, rows); err != nil {
			return nil, fmt.Errorf("parameter %s: %w", Rerank, err)
		}
		k = max(len(s.names), 1) // a tensor cannot have width 0
	}
	s.Query = basket.Query{K: k, OnlyNew: q.OnlyNew, Purchase: q.Target == TargetPurchase,
		Candidates: filter.Candidates, Filter: q.Filter, Baseline: q.Baseline,
		Exclude: slices.Clip(filter.Exclude)}
	s.items = task.Tensor{Name: "items", Width: k, Texts: make([]string, rows*k)}
	s.scores = task.Tensor{Name: "scores", Width: k, Numbers: make([]float64, rows*k)}
	return s, nil
}

// Renew parses the request's lists again, after the ids of its items have become invalid. It keeps
// the rows that are filled.
func (s *Selection) Renew(c *task.Catalogue, q Request) error {
	next, err := NewSelection(c, q, 0, s.Query.K, &Warnings{})
	if err != nil {
		return err
	}
	if next.items.Width != s.items.Width {
		return errors.New("the catalogue changed during the request; send it again")
	}
	next.items = s.items
	next.scores = s.scores
	*s = *next
	return nil
}

// readResults parses the search results to re-rank.
func (s *Selection) readResults(c *task.Catalogue, q Request, rows int) (err error) {
	if s.names, s.ids, err = schemas.FindEach(c, q.Rerank); err != nil {
		return err
	}
	switch n := len(s.names); {
	case n > MaxRerank:
		return fmt.Errorf("got %d items; expected at most %d", n, MaxRerank)
	case n*rows > maxReranked:
		return fmt.Errorf("%d rows of %d items exceed the limit of %d in total; send fewer rows",
			rows, n, maxReranked)
	}
	excluded := map[string]bool{}
	if q.Exclude != nil {
		_, unknown, _ := c.Find(q.Exclude) // FilterOf has reported any error
		for _, name := range unknown {
			excluded[name] = true
		}
	}
	for i, name := range s.names {
		switch name = schemas.ItemName(name); {
		case name == "":
			return fmt.Errorf("item %d is empty", i+1)
		case s.ids[i] == 0 && excluded[name]:
			s.omitted = append(s.omitted, i)
		}
	}
	return nil
}

// Fill computes the outputs of one row.
func (s *Selection) Fill(row int, r *basket.Recommender, query basket.Query) {
	k := s.items.Width
	items, scores := s.items.Texts[row*k:][:k], s.scores.Numbers[row*k:][:k]
	if !s.reranks {
		best, shares := r.Recommend(query)
		for rank, item := range best {
			items[rank], scores[rank] = r.Name(item), shares[rank]
		}
		return
	}
	if len(s.ids) == 0 {
		return
	}
	order, shares := r.Rerank(query, s.ids)
	rank := 0
	for i, at := range order {
		if _, omitted := slices.BinarySearch(s.omitted, at); !omitted {
			items[rank], scores[rank] = s.names[at], shares[i]
			rank++
		}
	}
	for i, at := range s.omitted {
		items[rank+i] = s.names[at]
	}
}

// Outputs returns the tensors "items" and "scores".
func (s *Selection) Outputs() []task.Tensor { return []task.Tensor{s.items, s.scores} }
