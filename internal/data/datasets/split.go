package datasets

import (
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/schemas"
)

// Parts holds the disjoint training, validation and test splits of a data set.
type Parts struct {
	Train      []schemas.Row // for training
	Validation []schemas.Row // for evaluation during rounds and for quality gates
	Held       []schemas.Row // the test split, used only for final results
}

// Split divides rows at random into 70 % training, 10 % validation and 20 % test rows, using seed.
// The split is stratified if the label is a boolean or a category. Split does not modify rows, and
// the result shares their memory. If the schema has a group column, it divides whole groups. With
// Schema.SplitBy, it divides dated rows as a node with a test split does.
//
// With history features, the test rows are the newest fifth instead, and the rows whose labels are
// unknown by then are left out. There are no test rows if the period is too short for that.
func Split(s *schemas.Schema, rows []schemas.Row, seed uint64) Parts {
	if s.History == nil {
		return splitByTenths(s, rows, seed, 7, 8)
	}
	earlier, newest := splitNewest(s, rows)
	return splitWithTest(s, earlier, newest, seed)
}

// SplitFor is like Split, but lets the caller supply the test split (`test`). It divides `rows`
// into 90 % training rows and 10 % validation rows. If `test` is nil, SplitFor calls Split, and
// returns an error if the period is too short.
func SplitFor(s *schemas.Schema, rows, test []schemas.Row, seed uint64) (Parts, error) {
	if test != nil {
		return splitWithTest(s, rows, test, seed), nil
	}
	p := Split(s, rows, seed)
	if s.History != nil && p.Held == nil {
		return Parts{}, errShortPeriod
	}
	return p, nil
}

func splitWithTest(s *schemas.Schema, rows, test []schemas.Row, seed uint64) Parts {
	p := splitByTenths(s, rows, seed, 9, 10)
	p.Held = test
	return p
}

// splitByTenths divides rows at random into training, validation and test splits. The parameters
// `validate` and `hold` give the start of the validation split and of the test split, in tenths of
// the rows. For example, 7 and 8 give 70 % training, 10 % validation and 20 % test rows.
func splitByTenths(s *schemas.Schema, rows []schemas.Row, seed uint64, validate, hold int) Parts {
	keys := schemas.GroupKeys(s)
	if keys == nil {
		return splitRows(s, rows, seed, validate, hold)
	}
	// Split the first row of each group, and let the group's other rows follow it.
	var firsts []schemas.Row
	groups := map[[16]byte][]schemas.Row{}
	for _, row := range rows {
		key, grouped := keys.Of(row)
		if grouped {
			groups[key] = append(groups[key], row)
		}
		if !grouped || len(groups[key]) == 1 {
			firsts = append(firsts, row)
		}
	}
	p := splitRows(s, firsts, seed, validate, hold)
	for _, part := range []*[]schemas.Row{&p.Train, &p.Validation, &p.Held} {
		for _, first := range *part {
			if key, grouped := keys.Of(first); grouped {
				*part = append(*part, groups[key][1:]...)
			}
		}
	}
	return p
}

// splitRows is like splitByTenths, but ignores groups.
func splitRows(s *schemas.Schema, rows []schemas.Row, seed uint64, validate, hold int) Parts {
	periods, withTest := schemas.PeriodsOf(s), hold < 10
	var dated [3][]schemas.Row
	var undated []schemas.Row
	for i := 0; periods.Exist() && i < len(rows); i++ {
		if split, ok := periods.Split(rows[i], withTest); ok {
			dated[split] = append(dated[split], rows[i])
		} else {
			undated = append(undated, rows[i])
		}
	}
	p := Parts{dated[schemas.TrainSplit], dated[schemas.ValidationSplit], dated[schemas.TestSplit]}
	if p.Train == nil || p.Validation == nil || withTest && p.Held == nil { // too few periods
		p, undated = Parts{}, rows
	}
	rng := rand.New(rand.NewPCG(seed, 0x73706c6974))
	for _, class := range classes(s, undated) {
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

// classes groups rows by class, in class order. If the label is an id, a number or a text, it
// returns a single group, because there may be too few rows per value.
func classes(s *schemas.Schema, rows []schemas.Row) [][]schemas.Row {
	label := s.LabelColumn()
	if label.Kind != schemas.Boolean && label.Kind != schemas.Category {
		return [][]schemas.Row{slices.Clone(rows)}
	}
	out := make([][]schemas.Row, max(2, len(label.Categories)))
	at := schemas.Places(s)[schemas.LabelIndex(s)]
	for _, r := range rows {
		out[int(r[at])] = append(out[int(r[at])], r)
	}
	return out
}
