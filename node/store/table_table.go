package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// List returns all imports, oldest first.
func (s *Store) List() []Import {
	all := []Import{}
	for _, r := range s.state.Load().imports {
		all = append(all, r.public())
	}
	return all
}

// ErrNoImport says that the store does not have an import.
var ErrNoImport = errors.New("there is no such import")

// Delete destroys an import: its rows, its record and their keys. Afterwards the remaining keys
// cannot decrypt its rows in any copy of the store's file. Models that were trained on the rows do
// not change.
func (s *Store) Delete(id string) (Import, error) {
	c, err := s.edit(context.Background())
	if err != nil {
		return Import{}, err
	}
	defer c.abort()
	r := c.base.state.find(id)
	if r == nil {
		return Import{}, fmt.Errorf("delete import %q of %s: %w", id, s.path, ErrNoImport)
	}
	c.destroy()
	c.erases = true
	c.dropImport(r.ID)
	if err = c.forgetWordsIfRoom(context.Background()); err == nil {
		err = c.commit()
	}
	if err != nil {
		return Import{}, fmt.Errorf("delete import %s of %s: %w", id, s.path, err)
	}
	return r.public(), nil
}

// find returns an import by its id or a unique prefix of at least 4 characters, nil if there is
// none.
func (st *state) find(id string) *record {
	if id == FeedbackID {
		return st.feedback()
	}
	if r := st.byID(id); r != nil || len(id) < 4 {
		return r
	}
	var found []*record
	for _, r := range st.imports {
		if strings.HasPrefix(r.ID, id) {
			found = append(found, r)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}
