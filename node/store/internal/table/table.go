package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/memo"
	"choir.example/node/store/internal/engine"
)

// Table and Tx embed the engine's types under unexported names. Other packages can use the promoted
// methods, but cannot reach the engine's Edit, Begin and Commit, which bypass the table's rules.
type (
	engineDB = engine.DB
	engineTx = engine.Tx
)

// Table is one table of a node. It is safe for concurrent use.
type Table struct {
	*engineDB
	policy      *Policy
	rowCounts   rowCounts
	straddling  straddlingCache
	waiting     atomic.Pointer[waitingCount]
	unavailable atomic.Pointer[decodedList]
	// refusal records the most recent file that an import rejected. It is kept in memory, so that
	// the rejection can be reported even if the import log could not be saved.
	refusal atomic.Pointer[importlog.Refusal]

	lastConversion memo.Last[schemaPair, conversion]

	logged       sync.Map // caches the *loggedKeys of each model
	loggedSchema memo.Last[*schemas.Schema, string]
}

// New returns the Table stored in an open DB.
func New(db *engine.DB, policy *Policy) *Table { return &Table{engineDB: db, policy: policy} }

// Policy returns the Policy that all tables of the node share.
func (t *Table) Policy() *Policy { return t.policy }

// List returns all imports, oldest first.
func (t *Table) List() []engine.Import {
	all := []engine.Import{}
	for _, r := range t.State().Imports {
		all = append(all, r.Public())
	}
	return all
}

// ErrNoImport means that the store has no import with the given ID.
var ErrNoImport = errors.New("there is no such import")

// Delete destroys an import: its rows, its record and their encryption keys.
func (t *Table) Delete(id string) (engine.Import, error) {
	tx, err := t.Edit(context.Background())
	if err != nil {
		return engine.Import{}, err
	}
	defer tx.Abort()
	r := findImport(tx.Base(), id)
	if r == nil {
		return engine.Import{}, fmt.Errorf("delete import %q of %s: %w", id, t.Path(), ErrNoImport)
	}
	tx.Destroy()
	tx.SetErasure(true)
	tx.ForgetDays(r)
	tx.DropImport(r.ID)
	err = cmp.Or(tx.clearLoggedHistory(), tx.pruneVocabularyIfRoom(context.Background()))
	if err == nil {
		err = tx.Commit()
	}
	if err != nil {
		return engine.Import{}, fmt.Errorf("delete import %s of %s: %w", id, t.Path(), err)
	}
	return r.Public(), nil
}

// findImport looks up an import by its ID, or by a unique prefix of at least 4 characters. It
// returns nil if there is no match.
func findImport(st *engine.State, id string) *engine.ImportRecord {
	if id == engine.FeedbackID {
		return st.Feedback()
	}
	if r := st.Import(id); r != nil || len(id) < 4 {
		return r
	}
	var found []*engine.ImportRecord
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
