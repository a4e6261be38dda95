package predictor

import (
	"errors"
	"fmt"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/model/task"
)

// Names of the request parameters that only an event recommender reads, and the values of Target.
const (
	Target = "target"
	Rerank = "rerank"

	TargetView     = "view"
	TargetPurchase = "purchase"
)

// MaxRerank is the maximum number of items to re-rank.
const MaxRerank = 1000

// maxReranked limits the items of all rows together to about the size of the largest other reply.
const maxReranked = 400_000

// checkEventOptions validates q.Target and q.Rerank. With q.Rerank, it clears q.Items.
func (r *Release) checkEventOptions(q *Request) error {
	if q.Target == nil && q.Rerank == nil {
		return nil
	}
	switch {
	case r.model.Problem() != schemas.Events:
		return errors.New("the model was not trained on an event log; omit the parameters target and " +
			"rerank")
	case q.Target != nil && q.Target != TargetView && q.Target != TargetPurchase:
		return fmt.Errorf("parameter %s is %.40q; expected %s or %s", Target, fmt.Sprint(q.Target),
			TargetView, TargetPurchase)
	case q.Rerank != nil && q.Candidates != nil:
		return errors.New("parameters rerank and candidates cannot be combined; rerank returns " +
			"every listed item, and candidates selects from them")
	case (q.Rerank != nil || q.Target == TargetPurchase) && q.Ranker == nil:
		return errors.New("parameters target and rerank need one input per column, instead of the " +
			"tensor \"features\"")
	case q.Rerank != nil:
		q.Items = nil
	}
	return nil
}

// TermIgnored is the warning for a search term that the federated model alone cannot use.
func TermIgnored(s *schemas.Schema) string {
	return fmt.Sprintf("input %s: ignored because only a node's personal model knows search terms",
		schemas.SearchColumn(s).Name)
}

// WarnWithoutNode warns about a row's inputs that an event recommender's model file cannot use.
func WarnWithoutNode(s *schemas.Schema, row schemas.Row, w *Warnings) {
	places, history := schemas.EventPlaces(s), schemas.PurchaseHistory(s)
	if _, end := s.Place(history.Name); places.HasVisitor(row) && row[end-1] == 0 {
		w.AddNote("a model file does not contain visitors' events; pass the viewed items as the " +
			"input " + history.Name + ", or predict with a node")
	}
	if len(places.Words(row)) > 0 {
		w.AddNote(TermIgnored(s))
	}
}

// WithoutNode returns a function that makes the Ranker for rows of an event recommender's model
// file. The function and its results are not safe for concurrent use.
func (r *Release) WithoutNode() func(rows []schemas.Row) Ranker {
	recommender := NewRecommender(r.model, basket.NewLog(r.model.Schema), false)
	return func(rows []schemas.Row) Ranker { return fileRanker{r, recommender, rows} }
}

// fileRanker knows only the items in each row's history.
type fileRanker struct {
	release     *Release
	recommender *basket.Recommender
	rows        []schemas.Row
}

func (f fileRanker) Rank(q Request, k int, w *Warnings) ([]task.Tensor, error) {
	r := f.release
	s, err := NewSelection(r.catalogue, q, len(f.rows), k, w)
	if err != nil {
		return nil, err
	}
	places := schemas.EventPlaces(r.model.Schema)
	from, to := r.model.Schema.Place(schemas.PurchaseHistory(r.model.Schema).Name)
	for i, row := range f.rows {
		query := s.Query
		query.Session, query.Customer = places.Visitor(row)
		query.With = ListedItems(row[from:to])
		s.Fill(i, f.recommender, query)
	}
	return s.Outputs(), nil
}

// ListedItems returns the ids in a row's history column, oldest first.
func ListedItems(history []float64) (ids []int32) {
	for _, id := range history {
		if id > 0 {
			ids = append(ids, int32(id))
		}
	}
	return ids
}
