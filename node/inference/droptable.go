package inference

import (
	"choir.example/model"
	"choir.example/node/store"
)

// DropTable drops one of Deps.Tables, and forgets the predictions by which feedback could bring its
// rows back.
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
			_ = m.histories.refresh() // they must not stay in memory; requests report an error
		}
	}
	return gone, err
}
