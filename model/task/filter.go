package task

import "choir.example/internal/data/schemas"

// Filter narrows the items that a recommender may offer, for all rows of a request. It has ids.
type Filter struct {
	Exclude    []int32 // are not offered
	Candidates []int32 // no others are offered; nil means all, and an empty list none
}

// Apply rules out items in rows of width outputs.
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
type Catalogue = schemas.Catalogue

// CatalogueOf indexes the items of a recommender's task. It returns nil for any other task.
func CatalogueOf(t Task) *Catalogue {
	if recommender, ok := t.(nextItemTask); ok {
		return schemas.NewCatalogue(recommender.label)
	}
	return nil
}
