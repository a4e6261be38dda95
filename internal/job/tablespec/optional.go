package tablespec

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// Optional holds the keys that drafts set by default, but earlier versions reject. A table works
// without them. A label's Pending is not among them: without it, open rows would count as false.
type Optional struct {
	LogPredictions bool `json:"log_predictions,omitempty"`
	// LogRecords stands for LogPredictions in a table without a key. Version 6 would add that key
	// to the schema and then reject it.
	LogRecords    bool     `json:"log_records,omitempty"`
	ReplaceGroups bool     `json:"replace_groups,omitempty"`
	NoneOf        []string `json:"none_of,omitempty"`
}

// CutOptional removes the optional keys from a valid schema. Copies of the schema keep theirs.
func CutOptional(s *schemas.Schema) Optional {
	s.Columns = slices.Clone(s.Columns)
	label := &s.Columns[schemas.LabelIndex(s)]
	o := Optional{LogRecords: schemas.LogsWithoutKey(s), ReplaceGroups: s.ReplaceGroups,
		NoneOf: label.NoneOf}
	o.LogPredictions = s.LogPredictions && !o.LogRecords
	s.LogPredictions, s.ReplaceGroups, label.NoneOf = false, false, nil
	return o
}

// AddTo undoes CutOptional.
func (o Optional) AddTo(s *schemas.Schema) {
	s.LogPredictions = s.LogPredictions || o.LogPredictions || o.LogRecords
	s.ReplaceGroups = s.ReplaceGroups || o.ReplaceGroups
	if k := schemas.ColumnIndex(s, s.Label); k >= 0 && o.NoneOf != nil {
		s.Columns[k].NoneOf = o.NoneOf
	}
}

// Keys names the keys that are set.
func (o Optional) Keys() (keys []string) {
	for key, set := range map[string]bool{"logPredictions": o.LogPredictions || o.LogRecords,
		"replaceGroups": o.ReplaceGroups, "noneOf": o.NoneOf != nil} {
		if set {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
