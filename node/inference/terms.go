package inference

import (
	"sync"

	"choir.example/model/data"
)

// lastTerms caches a conversion between schemas, which is slow to build for a large catalogue.
type lastTerms struct {
	mu       sync.Mutex // guards the fields below
	from, to *data.Schema
	terms    *data.Terms
}

// between returns the conversion, or nil if a schema is missing or the two are unrelated.
func (l *lastTerms) between(from, to *data.Schema) *data.Terms {
	if from == nil || to == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.from != from || l.to != to {
		l.from, l.to, l.terms = from, to, data.NewTerms(from, to)
		if !l.terms.Related() {
			l.terms = nil
		}
	}
	return l.terms
}
