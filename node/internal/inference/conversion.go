package inference

import (
	"sync"

	"choir.example/internal/data/schemas"
)

// conversionCache caches the most recently used conversion of rows from one schema to another.
// Building a conversion is slow if a schema lists a large catalogue of items.
type conversionCache struct {
	mu       sync.Mutex // guards the fields below
	from, to *schemas.Schema
	terms    *schemas.Terms
}

// between returns the conversion of rows from one schema to another. It returns nil if either
// schema is nil, or if rows cannot be converted between the two.
func (l *conversionCache) between(from, to *schemas.Schema) *schemas.Terms {
	if from == nil || to == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.from != from || l.to != to {
		l.from, l.to = from, to
		l.terms = schemas.Retarget(l.terms, from, to)
		if !l.terms.Related() {
			l.terms = nil
		}
	}
	return l.terms
}
