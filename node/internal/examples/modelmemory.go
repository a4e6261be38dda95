package examples

import (
	"context"
	"runtime/debug"
	"slices"
)

// Models share one part of a budget that the owner has named. Served models hold their memory for
// long, so work that does not fit beside them is refused. Tasks, loading and training alone claim
// memory for a while, and wait for each other. So no refusal depends on when something ran.

// Served returns the bytes that count for a served model, and for all others.
func (p *Pool) Served(model string) (own, others int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.served[model], p.allServed() - p.served[model]
}

// Serve sets the bytes that count for a served model.
func (p *Pool) Serve(model string, bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.served[model] = bytes
}

// allServed returns the bytes of all served models. p.mu must be held.
func (p *Pool) allServed() (bytes int64) {
	for _, one := range p.served {
		bytes += one
	}
	return bytes
}

// CheckModel refuses work on a model that takes so many bytes, beside the served models and the
// bytes that are held for masked rounds.
func (p *Pool) CheckModel(bytes, held int64) error {
	served := int64(0)
	if p.budget.Explicit {
		_, served = p.Served("")
	}
	return p.budget.checkModel(bytes, held, served)
}

// Fits reports whether models of so many bytes in all are within the budget.
func (b Budget) Fits(models int64) bool { return !b.Explicit || models <= b.forModels() }

// ModelMemoryError returns the error for models of so many bytes in all, which do not fit.
func (b Budget) ModelMemoryError(what string, models int64, otherwise string) *MemoryError {
	short := b.memoryError(what, models, minMemoryFor(models), otherwise)
	short.Public = formatShortage(minMemoryFor(models), b.Memory)
	return short
}

// IsLarge reports whether so many bytes are too many to keep uncounted, or to leave to the garbage
// collector.
func (b Budget) IsLarge(bytes int64) bool { return b.Explicit && bytes > b.forModels()/16 }

// Collect returns unused memory to the system after work on so many bytes, if they are large.
func (b Budget) Collect(bytes int64) {
	if b.IsLarge(bytes) {
		debug.FreeOSMemory()
	}
}

// claim is memory for work on a model.
type claim struct {
	bytes int64
	yield func() // asks the work to end; may be nil
}

// Claim waits until so many bytes fit beside the other claims, or until there are none. Claims are
// granted in order. yield, which may be nil, is called when a later claim waits for this one; it
// must not block. The caller checks first that the bytes fit at all, and calls done once.
func (p *Pool) Claim(ctx context.Context, bytes int64, yield func()) (done func(), _ error) {
	if !p.budget.Explicit {
		return func() {}, nil
	}
	select {
	case p.sem <- struct{}{}:
		defer func() { <-p.sem }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c := &claim{bytes, yield}
	for !p.grant(c) {
		select {
		case <-p.freed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return func() { p.end(c) }, nil
}

// grant adds a claim if it may run now. Claims run together only if rows keep their whole share, so
// that the order of a round's examples does not depend on what else runs.
func (p *Pool) grant(c *claim) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	b, all := p.budget, p.modelBytes()+c.bytes
	if len(p.claims) > 0 && (!b.Fits(all) || b.rowsBeside(all) < b.forRows()) {
		for _, other := range p.claims {
			if other.yield != nil {
				other.yield()
			}
		}
		return false
	}
	p.claims = append(p.claims, c)
	examples := int64(0)
	for table, k := range p.caches {
		if examples += k.bytes; len(p.claims) == 1 && examples > b.rowsBeside(all) {
			k.stop()
			delete(p.caches, table)
		}
	}
	return true
}

func (p *Pool) end(c *claim) {
	p.budget.Collect(c.bytes)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.claims = slices.DeleteFunc(p.claims, func(other *claim) bool { return other == c })
	select {
	case p.freed <- struct{}{}:
	default:
	}
}

// modelBytes returns what models take now. p.mu must be held.
func (p *Pool) modelBytes() int64 {
	bytes := p.allServed()
	for _, c := range p.claims {
		bytes += c.bytes
	}
	return bytes
}

// forRows is the memory for rows and examples beside the present models.
func (p *Pool) forRows() int64 {
	if !p.budget.Explicit {
		return p.budget.forRows()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.budget.rowsBeside(p.modelBytes())
}
