// Package retention finds and removes rows across all tables of a node. It implements the erasure
// and suspension of a row owner's data, and the expiry of old rows. Package store calls it through
// Node. Package forget defines the rules, and package table applies them to one table.
//
//	owned, err := node.FindOwner(ctx, "u247", false)
//	err = node.OrderErasure(owned)
//	err = node.FinishErasures(ctx, node.Policy.Tombstones().Orders())
package retention

import (
	"context"
	"errors"
	"fmt"

	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// Node is a snapshot of a node's list of tables. The caller must prevent tables from being added
// while it erases or suspends a customer's rows. Otherwise a table that is restored from a backup
// could bring back rows of that customer.
type Node struct {
	Policy *table.Policy
	Tables []NamedTable // sorted by name
}

// NamedTable is a table, or the error that prevented it from being opened.
type NamedTable struct {
	Name  string
	Table *table.Table // nil if the table could not be opened
	Err   error        // the error from opening the table
}

// open returns the tables that were opened successfully, and an error that names each table that
// could not be opened.
func (n Node) open() (open []*table.Table, err error) {
	for _, t := range n.Tables {
		if t.Table == nil {
			err = errors.Join(err, fmt.Errorf("table %s: %w", t.Name, t.Err))
		} else {
			open = append(open, t.Table)
		}
	}
	return open, err
}

// Suspend hides the rows, sessions and records of the given row owners in all tables. Unless the
// keep argument is true, it also ends the suspension of all other owners.
func (n Node) Suspend(ctx context.Context, ids []string, keep bool) error {
	var all forget.Person
	for _, id := range ids {
		who, err := forget.Named(id)
		if err != nil {
			return err
		}
		all = all.With(who)
	}
	linked, failed := n.linksOf(ctx, all, nil)
	n.Policy.Suspend(linked.all(), keep)
	// Skip the tables that could not be opened. Their rows need no hiding, because nothing can use
	// them.
	tables, _ := n.open()
	for _, t := range tables {
		if err := t.ApplySuspensions(ctx); err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", t.Schema().Name, err))
		}
	}
	return failed
}
