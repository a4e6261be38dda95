package products

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/productfile"
	"choir.example/internal/data/unavailable"
	"choir.example/internal/usererr"
)

// ChangeUnavailable durably changes which items are unavailable, and returns them all. The
// catalogue need not list the items.
func (c *Catalogue) ChangeUnavailable(
	ctx context.Context, change unavailable.Change,
) (*unavailable.List, error) {
	if change.Set != nil || len(change.Add)+len(change.Remove) > 0 {
		if err := c.mark(ctx, change); err != nil {
			return nil, err
		}
	}
	ids, err := c.unavailableIDs()
	slices.Sort(ids)
	return &unavailable.List{Items: ids}, err
}

// unavailableIDs reads the stored products only if no recommender has loaded the index.
func (c *Catalogue) unavailableIDs() ([]string, error) {
	if _, err := c.schema(); err != nil {
		return nil, err
	}
	if c.lockIfCurrent() {
		defer c.mu.Unlock()
		return c.index.UnavailableIDs(), nil
	}
	ids := []string{}
	err := c.read(func(s *stored) error {
		return s.scan(func(e entry) error {
			if _, unavailable := e.state(); unavailable {
				ids = append(ids, string(e.id))
			}
			return nil
		})
	})
	return ids, err
}

func (c *Catalogue) mark(ctx context.Context, change unavailable.Change) error {
	schema, err := c.schema()
	if err != nil {
		return err
	}
	ids := productfile.NewIDs(schema)
	marks := map[string]bool{}
	for i, name := range slices.Concat(change.Set, change.Add, change.Remove) {
		id := ids.Of(string(name))
		if id == "" {
			return usererr.WithKind(fmt.Errorf("item %d is empty", i+1), unavailable.ErrInvalid)
		}
		if err := productfile.CheckText(id); err != nil {
			return usererr.WithKind(fmt.Errorf("item %d: %w", i+1, err), unavailable.ErrInvalid)
		}
		marks[id] = i < len(change.Set)+len(change.Add)
	}
	var rows [shardCount][]entry
	for id, mark := range marks {
		p := product{Row: productfile.Row{ID: id}}
		p.setUnavailable(mark)
		e := p.encode()
		rows[shardOf(e.id)] = append(rows[shardOf(e.id)], e)
	}
	e := edit{
		rows: func(shard int) ([]entry, error) {
			sortByID(rows[shard])
			return rows[shard], nil
		},
		apply: markAs}
	if change.Set != nil {
		e.absent = func(p *product) { markAs(p, product{}) }
	}
	tx := c.table.Begin()
	defer tx.Abort()
	_, err = c.commit(ctx, tx, e)
	return err
}

// markAs applies the owner's mark, which overrides what files have stated.
func markAs(p *product, row product) {
	p.setUnavailable(row.isUnavailable())
	if !row.isUnavailable() {
		p.Publication = productfile.Unstated
	}
}
