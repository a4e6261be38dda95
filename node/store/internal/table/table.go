package table

import (
	"sync"
	"sync/atomic"

	"choir.example/internal/data/importlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/memo"
	"choir.example/node/store/internal/engine"
)

// Table and Tx embed the engine's types under unexported names. Other packages can use the promoted
// methods, but cannot reach the engine's Edit, Join, Begin and Commit, which bypass the table's
// rules.
type (
	engineDB = engine.DB
	engineTx = engine.Tx
)

// Table is one table of a node. It is safe for concurrent use.
type Table struct {
	*engineDB
	policy     *Policy
	rowCounts  rowCounts
	straddling straddlingCache
	waiting    atomic.Pointer[waitingCount]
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
