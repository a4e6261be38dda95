package inference

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/store"
)

// DeleteImport deletes an import from the store. It also evicts some cached predictions, because
// later feedback on them could store the deleted data again:
//
//   - If the deleted import holds the feedback rows, it evicts all predictions for the table.
//   - Otherwise, it evicts only the predictions of models that read customers' past items from the
//     table.
func (s *Server) DeleteImport(id string) (store.Import, error) {
	if s.deps.Tables == nil {
		return s.DeleteImportOf(s.deps.Store, id)
	}
	table, err := s.deps.Tables.Find("")
	if err != nil {
		return store.Import{}, err
	}
	return s.DeleteImportOf(table, id)
}

// DeleteImportOf is like DeleteImport for the given table. Cached predictions for other tables are
// kept.
func (s *Server) DeleteImportOf(table *store.Store, id string) (store.Import, error) {
	s.recent.erasing.Lock()
	defer s.recent.erasing.Unlock()
	before := table.Revision()
	deleted, err := table.Delete(id)
	// Delete can fail after it has already removed the rows. Check whether the table has changed,
	// instead of relying on err.
	if table.Revision() != before {
		s.recent.erase(func(m *model.Model) bool {
			if own, _ := s.deps.table(m.Schema); own != table {
				return false
			}
			return err != nil || deleted.ID == store.FeedbackID || slices.ContainsFunc(m.Schema.Columns,
				func(c schemas.Column) bool { return c.Kind == schemas.Sequence && c.Of != "" })
		})
		s.reloadHistories(table.Schema().Name)
	}
	return deleted, err
}

// erase evicts the cached predictions of the models that the predicate selects, and overwrites
// their inputs.
func (m *recentPredictions) erase(of func(*model.Model) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, n := range m.byID {
		r := m.ring[n%uint64(len(m.ring))]
		if !of(m.models[r.model].model) {
			continue
		}
		delete(m.byID, id)
		if r.width > 0 {
			clear(m.values(&r))
			clear(m.rawInputsOf(&r))
		}
	}
}
