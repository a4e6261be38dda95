package inference

import (
	"sync"

	"choir.example/internal/data/schemas"
)

// conversionCache caches a conversion between schemas, which is slow to build for a large
// catalogue.
type conversionCache struct {
	mu       sync.Mutex // guards the fields below
	from, to *schemas.Schema
	terms    *schemas.Terms
}

// between returns the conversion between two schemas. It returns nil if either schema is nil or if
// they are unrelated.
func (l *conversionCache) between(from, to *schemas.Schema) *schemas.Terms {
	if from == nil || to == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.from != from || l.to != to {
		l.from, l.to, l.terms = from, to, schemas.NewTerms(from, to)
		if !l.terms.Related() {
			l.terms = nil
		}
	}
	return l.terms
}
