package inference

import (
	"context"
	"errors"
	"sync"

	"choir.example/node/store"
)

// A basket recommender's index must not make requests wait while rows are only being added:
//
//   - Posted rows enter it before their reply; see purchases.applyPosted.
//   - The rows of an import enter it in small steps before the import's reply; see Server.Import.
//   - After much growth, a second index is loaded and tuned, and then takes its place.
//
// A request waits only if rows were removed, a setting changed, or a caller changed the table
// without telling the server. Loading an index never holds the table's lock.

// Import calls `add`, which imports a file into the table, and then updates the table's basket
// recommenders. Until it returns, they serve without the file's rows.
func (s *Server) Import(table *store.Store, add func() error) error {
	schema := table.Schema()
	if schema == nil {
		return add()
	}
	update := func() {
		for _, m := range s.models() {
			if h := m.histories; h.ranks() && h.schema.Name == schema.Name {
				_ = h.refresh() // the next request reports any error
				h.update(s.pauseUntil(context.Background()))
			}
		}
	}
	update() // earlier changes must not wait for this import
	lock := s.tableLockOf(schema)
	lock.imports.Add(1)
	defer lock.imports.Add(-1)
	defer update()
	return add()
}

// maintainIndexes updates the indexes of basket recommenders in the background whenever posted rows
// require it, until the returned function is called.
func (s *Server) maintainIndexes() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	s.maintenance.running.Store(true)
	wg.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-s.maintenance.due:
			}
			for _, m := range s.models() {
				m.histories.update(s.pauseUntil(ctx))
			}
		}
	})
	return func() {
		s.maintenance.running.Store(false)
		cancel()
		wg.Wait()
	}
}

// pauseUntil is like Pauser, but its function returns the error of ctx once ctx is done.
func (s *Server) pauseUntil(ctx context.Context) func() error {
	pause := s.Pauser()
	return func() error {
		if ctx.Err() == nil {
			pause()
		}
		return ctx.Err()
	}
}

func noPause() error { return nil }

// update brings a basket recommender's index up to date while requests use it. If that fails, the
// next request retries and reports the error.
func (h *histories) update(pause func() error) {
	if !h.ranks() {
		return
	}
	h.rebuilding.Lock()
	defer h.rebuilding.Unlock()
	for {
		h.updating.Lock()
		old := h.followable()
		done := old == nil || h.catchUp(old, pause) == nil && !h.outgrown()
		h.updating.Unlock()
		if done || !h.rebuild(old, pause) {
			return
		}
	}
}

// rebuild replaces the index `old` with a new one. It loads without a lock, so that an erasure need
// not wait. It reports whether `old` was replaced by another meanwhile.
func (h *histories) rebuild(old *purchases, pause func() error) (overtaken bool) {
	p := newPurchases(h.baskets, old.Local)
	err := p.load(old.table, h.maxRows(), pause)
	h.updating.Lock()
	defer h.updating.Unlock()
	if overtaken = h.followable() != old; overtaken || err != nil || h.catchUp(p, pause) != nil {
		p.close()
	}
	return overtaken
}

// readPurchases is histories.read for a basket recommender.
func (h *histories) readPurchases() error {
	h.updating.Lock()
	defer h.updating.Unlock()
	if h.fresh() {
		return nil
	}
	if p := h.followable(); p != nil && h.catchUp(p, noPause) == nil &&
		(!h.outgrown() || h.maintenance.running.Load()) {
		return nil
	}
	for {
		table, err := h.deps.table(h.schema)
		if err != nil {
			return err
		}
		p, err := loadPurchases(h.baskets, table, h.maxRows(), h.usesLocalSales())
		if err == nil {
			err = h.catchUp(p, noPause)
		}
		if err != nil {
			p.close()
		}
		if !errors.Is(err, store.ErrErased) && !errors.Is(err, errReload) {
			return err
		}
	}
}

// followable returns the index in use if it lacks at most some rows of its table, or else nil.
func (h *histories) followable() *purchases {
	table, err := h.deps.table(h.schema)
	local := h.usesLocalSales()
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.purchases
	if err != nil || p == nil || p.table != table || !p.suits(h.maxRows()) || p.Local != local ||
		p.snapshot == nil || p.snapshot.Err() != nil && p.snapshot.Revision() != table.Revision() {
		return nil
	}
	return p
}

func (h *histories) outgrown() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.purchases.outgrown()
}

// errReload means that loading the table is better than applying its changes.
var errReload = errors.New("the table has changed too much")

// catchUp applies the table's changes to p, and makes p the index in use. The caller must hold
// h.updating. Posts continue meanwhile, so each pass leaves a few rows for the next. Only the last
// pass blocks them.
func (h *histories) catchUp(p *purchases, pause func() error) error {
	const maxPasses, fewBlocks = 4, 2
	for pass := 1; ; pass++ {
		h.lock.Lock()
		h.mu.Lock()
		c, err := p.takeChanges(p == h.purchases)
		h.mu.Unlock()
		if err != nil {
			h.lock.Unlock()
			return err
		}
		if pass == maxPasses || len(c.blocks) <= fewBlocks {
			defer h.lock.Unlock()
			if err = c.apply(&h.mu, noPause); err == nil {
				h.use(p)
			}
			return err
		}
		h.lock.Unlock()
		if err := c.apply(&h.mu, pause); err != nil {
			return err
		}
	}
}

// use makes p the index in use.
func (h *histories) use(p *purchases) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.purchases != p {
		h.purchases.close()
	}
	h.purchases, h.table, h.limit = p, p.table, p.limit
	if h.retired {
		p.close()
	}
}

// retire releases the table's snapshot when the model's release is no longer served.
func (h *histories) retire() {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.retired = true
	h.purchases.close()
}
