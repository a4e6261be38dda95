package node

import (
	"context"
	"net/http"

	"choir.example/node/internal/tableoffers"
)

// SchemaChange is a change to a table that a job needs, and that waits for the node owner.
// See [choir.example/node/internal/tableoffers.Change].
type SchemaChange = tableoffers.Change

// SchemaChanges asks the coordinators which tables the node's jobs need, and returns the
// differences from the node's tables. It changes nothing, and sends nothing about the tables.
func (n *Node) SchemaChanges(ctx context.Context) ([]SchemaChange, error) {
	offers, err := n.offers.Fetch(ctx, n.client)
	if err != nil {
		return nil, err
	}
	return tableoffers.Changes(offers, n.tables, n.cfg.rules().AllowsSchema), nil
}

func (n *Node) handleSchemaChanges(r *http.Request) (any, error) {
	return n.SchemaChanges(r.Context())
}

// SchemaChanges calls Node.SchemaChanges.
func (c *Controller) SchemaChanges(ctx context.Context) (changes []SchemaChange, err error) {
	err = c.call(ctx, http.MethodGet, "/v1/schema-changes", nil, &changes)
	return changes, err
}
