package products

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/productfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/unavailable"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/table"
)

// The owner's list of unavailable items is stored apart from the products, so that neither a change
// of the list nor an import undoes the other. An item is unavailable if either says so.

// ChangeUnavailable durably changes the list of unavailable items, and returns it. The catalogue
// need not list the items.
func (c *Catalogue) ChangeUnavailable(
	ctx context.Context, change unavailable.Change,
) (*unavailable.List, error) {
	schema, err := c.schema()
	if err != nil {
		return nil, err
	}
	if change.Set != nil || len(change.Add)+len(change.Remove) > 0 {
		if err := c.changeList(ctx, schema, change); err != nil {
			return nil, err
		}
	}
	ids, err := readList(c.table, schema)
	return &unavailable.List{Items: ids}, err
}

func (c *Catalogue) changeList(
	ctx context.Context, schema *schemas.Schema, change unavailable.Change,
) error {
	ids := productfile.NewIDs(schema)
	var added []string
	removed := map[string]bool{}
	for i, name := range slices.Concat(change.Set, change.Add, change.Remove) {
		id := ids.Of(string(name))
		if id == "" {
			return usererr.WithKind(fmt.Errorf("item %d is empty", i+1), unavailable.ErrInvalid)
		}
		if err := productfile.CheckText(id); err != nil {
			return usererr.WithKind(fmt.Errorf("item %d: %w", i+1, err), unavailable.ErrInvalid)
		}
		if i < len(change.Set)+len(change.Add) {
			added = append(added, id)
		} else {
			removed[id] = true
		}
	}
	list := func(old []string) []string {
		if change.Set != nil {
			old = nil
		}
		next := slices.DeleteFunc(slices.Concat(old, added), func(id string) bool { return removed[id] })
		slices.Sort(next)
		return slices.Compact(next)
	}
	tx := c.table.Begin()
	defer tx.Abort()
	_, err := c.commit(ctx, tx, edit{rows: noRows, list: list})
	return err
}

// readList returns the sorted list, with the ids spelt as the schema stores them.
func readList(v values, schema *schemas.Schema) ([]string, error) {
	var list unavailable.List
	if err := readJSON(v, table.UnavailableValue, &list); err != nil || len(list.Items) == 0 {
		return []string{}, err
	}
	ids := productfile.NewIDs(schema)
	for i, name := range list.Items {
		list.Items[i] = ids.Of(name)
	}
	slices.Sort(list.Items)
	return slices.Compact(list.Items), nil
}

// writeList stores the edited list, and reports the shards whose items have entered or left it.
func (e edit) writeList(tx *table.Tx, old []string) (affected [shardCount]bool, _ error) {
	if e.list == nil {
		return affected, nil
	}
	next := e.list(old)
	for _, id := range slices.Concat(old, next) {
		_, was := slices.BinarySearch(old, id)
		_, is := slices.BinarySearch(next, id)
		if was != is {
			affected[shardOf([]byte(id))] = true
		}
	}
	switch {
	case slices.Equal(old, next):
	case len(next) == 0:
		tx.RemoveValue(table.UnavailableValue)
	default:
		return affected, tx.PutJSON(table.UnavailableValue, unavailable.List{Items: next})
	}
	return affected, nil
}
