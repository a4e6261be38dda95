package datasets

import (
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/schemas"
)

// Parts are the disjoint parts of a data set.
type Parts struct {
	Train      []schemas.Row // for training
	Validation []schemas.Row // to measure models in rounds and for release gates
	Held       []schemas.Row // only for final results
}

// Split divides rows 70/10/20 by the seed, with the same shares for every class of a boolean or
// category label. It does not change rows; the parts share their memory.
func Split(s *schemas.Schema, rows []schemas.Row, seed uint64) Parts {
	return splitByTenths(s, rows, seed, 7, 8)
}

// SplitFor is Split for callers with separate test rows: 90 % are for training and 10 % for
// validation. If test is nil, it is Split.
func SplitFor(s *schemas.Schema, rows, test []schemas.Row, seed uint64) Parts {
	if test == nil {
		return Split(s, rows, seed)
	}
	p := splitByTenths(s, rows, seed, 9, 10)
	p.Held = test
	return p
}

// splitByTenths divides rows. validate and hold are the tenths at which the validation part and the
// held part begin.
func splitByTenths(s *schemas.Schema, rows []schemas.Row, seed uint64, validate, hold int) Parts {
	rng := rand.New(rand.NewPCG(seed, 0x73706c6974))
	var p Parts
	for _, class := range classes(s, rows) {
		rng.Shuffle(len(class), func(i, j int) { class[i], class[j] = class[j], class[i] })
		train, validation := len(class)*validate/10, len(class)*hold/10
		p.Train = append(p.Train, class[:train]...)
		p.Validation = append(p.Validation, class[train:validation]...)
		p.Held = append(p.Held, class[validation:]...)
	}
	for _, part := range [][]schemas.Row{p.Train, p.Validation, p.Held} {
		rng.Shuffle(len(part), func(i, j int) { part[i], part[j] = part[j], part[i] })
	}
	return p
}

// classes returns the rows of each class in order. If the label is an id or a number, it returns all
// rows together, as there may be too few for each.
func classes(s *schemas.Schema, rows []schemas.Row) [][]schemas.Row {
	label := s.LabelColumn()
	if label.Kind == schemas.ID || label.Kind == schemas.Numeric {
		return [][]schemas.Row{slices.Clone(rows)}
	}
	out := make([][]schemas.Row, max(2, len(label.Categories)))
	at := schemas.Places(s)[schemas.LabelIndex(s)]
	for _, r := range rows {
		out[int(r[at])] = append(out[int(r[at])], r)
	}
	return out
}
