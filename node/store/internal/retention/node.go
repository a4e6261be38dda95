// Package retention finds and removes rows in all tables of a node: erasure of an owner's rows,
// suspension, and expiry. Package forget has the rules, and package table applies them to one
// table.
//
//	owned, err := node.FindOwner(ctx, "u247", false)
//	err = node.OrderErasure(owned)
//	err = node.FinishErasures(ctx, node.Policy.Tombstones().Orders())
package retention

import (
	"context"
	"errors"
	"fmt"

	"choir.example/node/store/internal/table"
)

// Node is the tables of a node at one moment. A caller that erases or suspends must keep tables
// from being added meanwhile, since a restore could bring further rows of the owner.
type Node struct {
	Policy *table.Policy
	Tables []NamedTable // sorted by name
}

// NamedTable is a table, which may be damaged.
type NamedTable struct {
	Name  string
	Table *table.Table // nil if it could not be opened
	Err   error        // why not
}

// open returns the open tables. The error names the others.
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

// Suspend hides the rows of some owners in all tables. Unless keep is set, it shows the rows of all
// other owners again.
func (n Node) Suspend(ctx context.Context, ids []string, keep bool) (failed error) {
	if err := n.Policy.Suspend(ids, keep); err != nil {
		return err
	}
	tables, _ := n.open() // nothing uses a table that could not be opened
	for _, t := range tables {
		if err := t.ApplySuspensions(ctx); err != nil {
			failed = errors.Join(failed, fmt.Errorf("table %s: %w", t.Schema().Name, err))
		}
	}
	return failed
}
