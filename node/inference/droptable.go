package inference

import (
	"choir.example/model"
	"choir.example/node/store"
)

// DropTable drops a table from Deps.Tables. It also evicts the table's cached predictions, so that
// later feedback cannot restore its rows.
func (s *Server) DropTable(name string) (store.Table, error) {
	if s.deps.Tables == nil {
		return store.Table{}, store.ErrNoTable
	}
	s.recent.erasing.Lock()
	defer s.recent.erasing.Unlock()
	gone, err := s.deps.Tables.Drop(name)
	s.recent.erase(func(m *model.Model) bool { return m.Schema.Name == gone.Name })
	for _, m := range s.models() {
		if m.histories != nil && m.model.Schema.Name == gone.Name {
			_ = m.histories.refresh() // clear the histories from memory; later requests report any error
		}
	}
	return gone, err
}
