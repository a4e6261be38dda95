// Package restores restores a node's backup, and tracks the erasures and schema changes that the
// backup lacks until they are settled. A move does not use it, because its snapshot lacks nothing.
package restores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"choir.example/internal/alerts"
	"choir.example/internal/data/schemas"
	"choir.example/internal/sealedfile"
	"choir.example/node/internal/budget"
	"choir.example/node/internal/httptoken"
	"choir.example/node/internal/tableoffers"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// File is the name of the file that exists while a restore is not settled.
const File = "restore"

// record is the content of File.
type record struct {
	Report
	Open     bool // false if there is no file
	Tables   []string
	JobsFit  bool   // the tables have suited the jobs, so later changes are not due to the restore
	From     string // the last other node whose backup was restored
	Receipts []byte // see orders.Follower.Receipts
}

// Tracker keeps the record of a node's restores. It is safe for concurrent use.
type Tracker struct {
	// TokenAdopted, if set, is called when a restore has replaced the node's HTTP token.
	TokenAdopted func(token string)

	dir       string
	tables    *store.Tables
	ledger    *budget.Succession
	wake      chan struct{} // tells Run of a restore
	restoring sync.RWMutex  // keeps reviews from overlapping a restore

	mu   sync.Mutex // guards file
	file sealedfile.Mirrored
}

// New returns the tracker of the node in dir.
func New(dir string, box *seal.Box, tables *store.Tables, ledger *budget.Succession) *Tracker {
	return &Tracker{dir: dir, tables: tables, ledger: ledger, wake: make(chan struct{}, 1),
		file: sealedfile.MirroredIn(dir, File, box)}
}

// load assumes the worst if the file is unreadable. t.mu must be held.
func (t *Tracker) load() (r record) {
	if t.file.ReadJSON(&r) != nil {
		r = record{Open: true}
		r.noteOtherNode()
	}
	return r
}

func (t *Tracker) read() record {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.load()
}

// change edits the record durably. Clearing its Open field removes it.
func (t *Tracker) change(edit func(*record)) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.load()
	edit(&r)
	if !r.Open {
		return t.file.Remove()
	}
	return t.file.WriteJSON(r)
}

func (r *record) noteOtherNode() {
	r.OtherNode, r.From, r.OrdersCheck = true, r.Node, ordersPending
	r.Unconfirmed = union(r.Unconfirmed,
		"on "+cmp.Or(r.Node, "the old node")+" since "+cmp.Or(r.Date, "the backup"))
}

func union(list []string, more ...string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(list, more))))
}

// Restore is like store.Tables.Restore. It saves the alert before the rows become visible, and
// extends the tables to the schemas that they replace.
func (t *Tracker) Restore(
	ctx context.Context, table string, file io.Reader, unlock seal.Unlock,
) ([]store.Import, error) {
	t.restoring.Lock()
	defer t.restoring.Unlock()
	var replaced []*schemas.Schema
	all, _ := t.tables.All() // a restore refuses to replace a damaged table
	for _, s := range all {
		replaced = append(replaced, s.DeclaredSchema())
	}
	how := &store.Restoring{}
	how.Before = func(ledger []byte) error {
		return t.change(func(r *record) {
			node, date, own := t.ledger.Origin(ledger)
			r.Open, r.JobsFit, r.Tables = true, false, union(r.Tables, how.Tables...)
			r.Node, r.Date, r.OtherNode, r.ErasedOn, r.Kept = node, date, false, nil, nil
			if !own {
				r.noteOtherNode()
			}
		})
	}
	imports, err := t.tables.RestoreWith(ctx, table, file, unlock, how)
	if err != nil {
		return nil, err
	}
	select {
	case t.wake <- struct{}{}:
	default:
	}
	if err := t.change(func(r *record) { t.finish(r, how, replaced) }); err != nil {
		return nil, fmt.Errorf("the rows were restored, but the report was not saved: %w", err)
	}
	return imports, nil
}

// restoreToken gives the node the backup's HTTP token if it replaces the backup's node, and returns
// the value for Report.Token. A node with other rows has clients of its own. The token of a node's
// own backup differs only if the owner has revoked it.
func (t *Tracker) restoreToken(r *record, how *store.Restoring) string {
	switch {
	case how.HTTPToken == "" || how.HTTPToken == httptoken.Read(t.dir):
		return ""
	case !r.OtherNode || !how.Alone:
		return tokenKept
	}
	if err := httptoken.Adopt(t.dir, how.HTTPToken); err != nil {
		return tokenKept // the report tells the owner to give the clients this node's token
	}
	if t.TokenAdopted != nil {
		t.TokenAdopted(how.HTTPToken)
	}
	return tokenAdopted
}

func (t *Tracker) finish(r *record, how *store.Restoring, replaced []*schemas.Schema) {
	r.Token = t.restoreToken(r, how)
	// Receipts say nothing about rows that the node had before.
	if how.Alone && r.OtherNode {
		r.Receipts = how.Receipts
	}
	for _, at := range how.ErasedAt {
		r.ErasedOn = append(r.ErasedOn, time.Unix(at, 0).UTC().Format(time.DateOnly))
	}
	r.ErasedOn, r.ErasedRows = union(r.ErasedOn), how.ErasedRows
	for _, s := range replaced {
		if !slices.Contains(how.Tables, s.Name) {
			continue
		}
		kept, lacks := tableoffers.Regrow(t.tables, s)
		for _, line := range kept {
			r.Kept = append(r.Kept, "table "+s.Name+": "+line)
		}
		for _, line := range lacks {
			r.Lacks = union(r.Lacks, "table "+s.Name+" differs from the one it replaced: "+line)
		}
	}
}

// UnrecordedOrigin returns a text if the log does not link this node to the node of its backup.
func (t *Tracker) UnrecordedOrigin() string {
	r := t.read()
	if r.OrdersCheck == "" || r.OrdersCheck == ordersChecked {
		return ""
	}
	return "the takeover from " + cmp.Or(r.From, "the old node") +
		" is not recorded, so trace that node too"
}

// Alerts returns the alert of an unsettled restore, unless its tables have been dropped.
func (t *Tracker) Alerts() []alerts.Alert {
	r := t.read()
	exists := func(name string) bool {
		_, err := t.tables.Find(name)
		return !errors.Is(err, store.ErrNoTable) && !errors.Is(err, store.ErrNoSchema)
	}
	if r.Tables != nil && !slices.ContainsFunc(r.Tables, exists) {
		return nil
	}
	return r.alerts()
}
