package store

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// List returns all imports, oldest first.
func (t *Store) List() []Import {
	all := []Import{}
	for _, r := range t.state.Load().Imports {
		all = append(all, r.Public())
	}
	return all
}

// ErrNoImport says that the store does not have an import.
var ErrNoImport = errors.New("there is no such import")

// Delete destroys an import: its rows, its record and their keys. Afterwards the remaining keys
// cannot decrypt its rows in any copy of the store's file. Models that were trained on the rows do
// not change.
func (t *Store) Delete(id string) (Import, error) {
	tx, err := t.Edit(context.Background())
	if err != nil {
		return Import{}, err
	}
	defer tx.Abort()
	r := findImport(tx.base.state, id)
	if r == nil {
		return Import{}, fmt.Errorf("delete import %q of %s: %w", id, t.path, ErrNoImport)
	}
	tx.Destroy()
	tx.erases = true
	tx.DropImport(r.ID)
	if err = tx.pruneVocabularyIfRoom(context.Background()); err == nil {
		err = tx.Commit()
	}
	if err != nil {
		return Import{}, fmt.Errorf("delete import %s of %s: %w", id, t.path, err)
	}
	return r.Public(), nil
}

// findImport returns an import by its id or a unique prefix of at least 4 characters, nil if there is
// none.
func findImport(st *State, id string) *ImportRecord {
	if id == FeedbackID {
		return st.Feedback()
	}
	if r := st.Import(id); r != nil || len(id) < 4 {
		return r
	}
	var found []*ImportRecord
	for _, r := range st.Imports {
		if strings.HasPrefix(r.ID, id) {
			found = append(found, r)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
}
