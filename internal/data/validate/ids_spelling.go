package validate

import "choir.example/internal/data/schemas"

// spelling detects hashed ids that are written both as 77 and as 77.0. Without Schema.FoldIDs, the
// two have different hashes, so one customer or key would be stored twice.
type spelling struct {
	integer int  // first line with an id such as 77
	float   int  // first line with an id such as 77.0
	stored  bool // the table already holds one of the file's ids such as 77.0
}

// observe records the trimmed text of an id, and its hash. past may be nil.
func (s *spelling) observe(line int, text string, hash float64, past *History) {
	switch {
	case schemas.WithoutPoint(text) != text:
		if s.float == 0 {
			s.float = line
		}
		s.stored = s.stored || past != nil && past.hashes[hash]
	case s.integer == 0 && schemas.IsInteger(text):
		s.integer = line
	}
}

// check returns a warning if the file's spelling of ids may differ from the table's, and otherwise
// nil. It records the table's spelling in note. Each import copies this record from the earlier
// ones, so it outlives them.
func (s *spelling) check(past *History, asIs bool, note *Note) *Warning {
	note.FloatIDs, note.MixedIDs = past.floatIDs, past.mixedIDs
	w := &Warning{Kind: Spelling, Level: Certain, Hint: "77 and 77.0 count as different ids, " +
		"because the schema lacks foldIds; export ids in one spelling"}
	switch {
	case past.mixedIDs, s.float == 0 && (s.integer == 0 || !past.floatIDs):
		return nil
	case s.float == 0:
		w.Line = s.integer
		w.Message = "this id has no decimal point, unlike the ids of earlier imports"
		note.MixedIDs = asIs
	case s.integer > 0:
		w.Line = max(s.integer, s.float)
		w.Message = "some ids have a decimal point, and others do not"
		note.MixedIDs = asIs
	case past.floatIDs, past.imports == 0, s.stored:
		note.FloatIDs = true
		return nil
	default:
		w.Line = s.float
		w.Message = "this id has a decimal point, but the stored ids may have none"
		note.FloatIDs = asIs
	}
	return w
}

// Hash adds a stored hash of a column for which schemas.HashesSpelling is true. Its range must be
// so large that different ids do not share a hash.
func (p *History) Hash(x float64) {
	if p.hashes == nil {
		p.hashes = map[float64]bool{}
	}
	p.hashes[x] = true
}
