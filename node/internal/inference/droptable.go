package inference

import (
	"choir.example/model"
	"choir.example/node/store"
)

// DropTable drops a table from Deps.Tables. It also evicts the cached predictions of the table's
// models, because later feedback on them could store the dropped data again.
func (s *Server) DropTable(name string) (store.Table, error) {
	if s.deps.Tables == nil {
		return store.Table{}, store.ErrNoTable
	}
	s.recent.erasing.Lock()
	defer s.recent.erasing.Unlock()
	gone, err := s.deps.Tables.Drop(name)
	s.recent.erase(func(m *model.Model) bool { return m.Schema.Name == gone.Name })
	s.reloadHistories(gone.Name)
	return gone, err
}

// reloadHistories makes the rows that a table has lost leave its recommenders' memory.
func (s *Server) reloadHistories(table string) {
	for _, m := range s.models() {
		if m.histories != nil && m.model.Schema.Name == table {
			// If this fails, the next request retries and reports the error.
			_ = m.histories.refresh()
		}
	}
}
