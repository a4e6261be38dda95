package inference

import (
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
)

// A parsed row holds only the hash of a customer's e-mail address as it was written. An erasure
// must find the address in any case, so a cached prediction keeps the aliases with its raw inputs.

// customerInputs returns the aliases and the unlisted guest words among a request's customers.
// `columns` holds the values as the client sent them.
func customerInputs(
	s *schemas.Schema, in inputs, columns []schemas.Values, rows int,
) (all []rawInput) {
	for k := range s.Columns {
		c := &s.Columns[k]
		if !c.Owner {
			continue
		}
		i := slices.IndexFunc(in.tensors, func(t Tensor) bool { return t.Name == c.Name })
		for n := 0; i >= 0 && n < rows; n++ {
			id, _ := valueAt(&columns[i], n, true).(string)
			if alias, ok := records.EmailAlias(id); ok {
				all = append(all, rawInput{Row: n, Alias: alias})
			}
			if id != "" && schemas.IsGuestWord(id) && !schemas.NamesNobody(c, id) {
				all = append(all, rawInput{Row: n, Guest: id})
			}
		}
	}
	return all
}

// fileAliases returns the aliases of the customers in a batch of a file.
func fileAliases(table *schemas.Schema, ids scoring.Identifiers, rows int) (all []rawInput) {
	for _, c := range table.Columns {
		for n := 0; c.Owner && n < min(rows, len(ids[c.Name])); n++ {
			if alias, ok := records.EmailAlias(ids[c.Name][n]); ok {
				all = append(all, rawInput{Row: n, Alias: alias})
			}
		}
	}
	return all
}

// aliasesByRow returns the aliases among a prediction's raw inputs.
func aliasesByRow(sent []rawInput) (byRow map[int]records.Aliases) {
	for _, v := range sent {
		if v.Alias == 0 {
			continue
		}
		if byRow == nil {
			byRow = map[int]records.Aliases{}
		}
		byRow[v.Row] = byRow[v.Row].With(v.Alias)
	}
	return byRow
}
