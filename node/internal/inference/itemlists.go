package inference

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
)

// itemList is one row of a basket recommender's history input. Unlike a parsed row, it holds any
// number of items.
type itemList struct {
	ids []int32 // the items that the release has
	// raw is the input if it also has other items. The node may sell those, and must omit them.
	raw any
}

// readItemLists parses the input in.itemList, which readRows has left in `space`. It copies into
// each row as many items as fit. Its warnings do not reveal which other items the node sells.
func (r *release) readItemLists(
	in inputs, rows []schemas.Row, w *predictor.Warnings, space *scratch,
) (lists []itemList, err error) {
	at := in.index(in.itemList)
	if at < 0 {
		return nil, nil
	}
	from, to := r.model.Schema.Place(in.itemList)
	for i, row := range rows {
		raw := schemas.ListIn(&space.columns[at], i)
		ids, others, err := r.predictor.Catalogue().Find(raw)
		if err != nil {
			return nil, fmt.Errorf("row %d: input %s: %w", i+1, in.itemList, err)
		}
		lists = append(lists, itemList{ids: ids})
		if len(others) > 0 {
			lists[i].raw = raw
			why := lists[i].unknown(others)
			if r.predictor.UnseenHandler(w) == nil {
				return nil, fmt.Errorf("row %d: input %s: %s", i+1, in.itemList, why)
			}
			// A basket recommender may know the items after all; see purchases.addList.
			if !r.histories.ranks() {
				w.Add(in.itemList, i, why, "skipped")
			}
		}
		for back := range min(len(ids), to-from) {
			row[to-1-back] = float64(ids[len(ids)-1-back])
		}
	}
	return lists, nil
}

// unknown explains why the list's items with the given names cannot be used.
func (l itemList) unknown(names []string) string {
	why := "the release does not know which items go with " + schemas.Quoted(names[0])
	if text, ok := l.raw.(string); ok && !strings.HasPrefix(text, "[") &&
		strings.ContainsAny(strings.Join(names, ""), ",，") {
		why += ` (commas do not separate items; send a JSON array such as ["a","b"])`
	}
	return why
}

// warnOfLabel adds a warning if a request seems to use the label to ask for related items. A request
// that also has a time is taken to be a complete row of a data file.
func (r *release) warnOfLabel(in inputs, w *predictor.Warnings) {
	s := r.model.Schema
	if r.histories == nil || in.index(s.Label) < 0 {
		return
	}
	history := schemas.PurchaseHistory(s)
	if history != nil && !slices.ContainsFunc(s.Columns, func(c schemas.Column) bool {
		return (c.Kind == schemas.Time || c.Name == history.Name) && in.index(c.Name) >= 0
	}) {
		w.AddNote(fmt.Sprintf("input %s: ignored because it is the label; for the items that go with "+
			"it, send it as the input %s", s.Label, history.Name))
	}
}
