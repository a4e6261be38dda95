package inference

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/store"
)

// DeleteImport deletes an import from the store. It also evicts cached predictions, so that later
// feedback cannot restore the deleted rows. Deleting the feedback import evicts all of the table's
// predictions. Deleting any other import evicts the predictions whose histories were read from the
// store.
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
	if table.Revision() != before { // the rows may have been deleted even if err is not nil
		s.recent.erase(func(m *model.Model) bool {
			if own, _ := s.deps.table(m.Schema); own != table {
				return false
			}
			return err != nil || deleted.ID == store.FeedbackID || slices.ContainsFunc(m.Schema.Columns,
				func(c schemas.Column) bool { return c.Kind == schemas.Sequence && c.Of != "" })
		})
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
