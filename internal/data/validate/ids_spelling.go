package validate

import (
	"cmp"
	"fmt"

	"choir.example/internal/data/schemas"
)

// spelling detects hashed ids that are written in several ways, such as 77, 77.0 and 77,0. Without
// Schema.FoldIDs, these have different hashes, so one customer or key would be stored twice.
type spelling struct {
	first schemas.Spelling // of the first id that is a number
	line  int
	// other is the first spelling that differs from that.
	other     schemas.Spelling
	otherLine int
	// ambiguousLine is the first line with a schemas.AmbiguousID, or 0.
	ambiguousLine int
	// paddedKey is true if such an id identifies rows. Version 6 stored the key 1.000 as 1.
	paddedKey bool
	// stored is a decimal spelling in which the table holds one of the file's ids. It matters for
	// rows from before tables recorded their spelling.
	stored schemas.Spelling
}

// observe records the trimmed text of an id. past may be nil.
func (s *spelling) observe(line int, c *schemas.Column, text string, past *History) {
	own := schemas.SpellingOf(c, text)
	if s.ambiguousLine == 0 && schemas.AmbiguousID(text) {
		s.ambiguousLine = line
		s.paddedKey = c.Kind == schemas.Key || c.Key && !c.Hashed
	}
	switch {
	case own == schemas.NoNumber:
		return
	case s.first == schemas.NoNumber:
		s.first = own
		s.line = line
	case own != s.first && s.other == schemas.NoNumber:
		s.other = own
		s.otherLine = line
	}
	if past == nil || len(past.hashes) == 0 || cmp.Or(past.spelling, s.stored) != schemas.NoNumber {
		return
	}
	for _, candidate := range [...]schemas.Spelling{schemas.WithPoint, schemas.WithComma} {
		id := text
		if candidate != own {
			id = candidate.Of(text)
		}
		if schemas.SpellingOf(c, id) == candidate && past.hashes[schemas.HashOfID(c, id)] {
			s.stored = candidate
		}
	}
}

// check returns a warning if the file's spelling of ids may differ from the table's, and otherwise
// nil. It records the table's spelling in note. Each import copies this record from the earlier
// ones, so it outlives them.
func (s *spelling) check(past *History, asIs bool, note *Note) *Warning {
	table := cmp.Or(past.spelling, s.stored)
	note.setSpelling(table)
	note.MixedIDs = past.mixedIDs
	w := &Warning{Kind: Spelling, Level: Certain, Line: s.line, Hint: "77, 77.0 and 77,0 can count " +
		"as different ids, because the schema lacks foldIds; export ids in one spelling"}
	if s.paddedKey && table == schemas.NoNumber && past.imports > 0 {
		w.advice = "export these keys without decimals, as in 12 for 12.000; use --as-is only if the " +
			"separator marks thousands, because it adds stored rows with such keys again"
	}
	switch {
	case past.mixedIDs, s.first == schemas.NoNumber:
		return nil
	case s.other != schemas.NoNumber && s.ambiguousLine != 0:
		w.Line = s.ambiguousLine
		w.Message = "an id such as 1.000 may mean 1 or 1000, so it matches neither"
		w.Hint = "export ids without decimals or thousands separators"
		note.MixedIDs = asIs
	case s.other != schemas.NoNumber:
		w.Line = s.otherLine
		w.Message = fmt.Sprintf("some ids have a %s, and others do not",
			max(s.first, s.other).Separator())
		note.MixedIDs = asIs
	case s.first == cmp.Or(table, schemas.AsInteger):
		return nil
	case table != schemas.NoNumber:
		w.Message = fmt.Sprintf("this id has no %s, unlike the ids of earlier imports",
			table.Separator())
		note.MixedIDs = asIs
	case past.imports == 0:
		note.setSpelling(s.first)
		return nil
	default:
		w.Message = fmt.Sprintf("this id has a %s, but the stored ids may have none",
			s.first.Separator())
		if asIs {
			note.setSpelling(s.first)
		}
	}
	return w
}

func (n *Note) setSpelling(s schemas.Spelling) {
	n.FloatIDs = s == schemas.WithPoint
	n.CommaIDs = s == schemas.WithComma
}

// spelling returns schemas.NoNumber unless the note records a decimal spelling.
func (n *Note) spelling() schemas.Spelling {
	switch {
	case n.FloatIDs:
		return schemas.WithPoint
	case n.CommaIDs:
		return schemas.WithComma
	}
	return schemas.NoNumber
}

// Hash adds a stored hash of a column for which schemas.HashesSpelling is true. Its range must be
// so large that different ids do not share a hash.
func (p *History) Hash(x float64) {
	if p.hashes == nil {
		p.hashes = map[float64]bool{}
	}
	p.hashes[x] = true
}
