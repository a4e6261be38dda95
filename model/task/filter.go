package task

import "choir.example/internal/data/schemas"

// Filter restricts, by item id, the items that a recommender may return. It applies to all rows of
// a request.
type Filter struct {
	Exclude    []int32 // items that must not be recommended
	Candidates []int32 // if not nil, only these items may be recommended; empty allows none
}

// Apply sets the score of each rejected item to -Inf, so that the item is not recommended.
// `outputs` holds the scores, and `width` is the number of scores per row.
func (f Filter) Apply(outputs []float32, width int) {
	var wanted []bool
	if f.Candidates != nil {
		wanted = make([]bool, width)
		for _, id := range f.Candidates {
			wanted[id] = true
		}
	}
	for ; len(outputs) > 0; outputs = outputs[width:] {
		for id, yes := range wanted {
			if !yes {
				outputs[id] = excludedScore
			}
		}
		for _, id := range f.Exclude {
			outputs[id] = excludedScore
		}
	}
}

// Catalogue finds a recommender's items by name.
// See [choir.example/internal/data/schemas.Catalogue].
type Catalogue = schemas.Catalogue

// CatalogueOf returns the item catalogue of a recommender's task, or nil for any other task.
func CatalogueOf(t Task) *Catalogue {
	if recommender, ok := t.(nextItemTask); ok {
		return schemas.NewCatalogue(recommender.label)
	}
	return nil
}
