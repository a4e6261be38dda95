package products

import (
	"bytes"
	"context"
	"errors"
	"reflect"
	"slices"

	"choir.example/internal/data/productfile"
	"choir.example/internal/encoding/canon"
	"choir.example/node/store/internal/table"
)

// edit describes a change of the catalogue.
type edit struct {
	// rows returns the entries to apply to a shard, sorted by id and with no id twice.
	rows func(shard int) ([]entry, error)
	// apply changes a product by its row. `absent`, if not nil, changes each product without a row.
	apply  func(p *product, row product)
	absent func(p *product)
	// layout, if not nil, returns the new layout.
	layout func(productfile.Layout) (productfile.Layout, error)
	// list, if not nil, returns the new list of unavailable items. Both lists are sorted.
	list   func([]string) []string
	dryRun bool
}

func noRows(int) ([]entry, error) { return nil, nil }

// Changes counts the listed products that an edit has changed.
type Changes struct {
	Added   int `json:"added"`
	Updated int `json:"updated"`
	Removed int `json:"removed"`
}

// commit applies an edit in a transaction, and then to the index.
func (c *Catalogue) commit(ctx context.Context, tx *table.Tx, e edit) (n Changes, err error) {
	if err := tx.Lock(ctx); err != nil {
		return n, err
	}
	c.changing.Lock()
	defer c.changing.Unlock()
	before := c.table.Pin()
	defer before.Close()
	old, err := openStored(before, before.State().Schema)
	if err != nil {
		return n, err
	}
	if err := e.writeLayout(tx, old.layout); err != nil {
		return n, err
	}
	relisted, err := e.writeList(tx, old.list)
	if err != nil {
		return n, err
	}
	var changed []int
	for shard := range shardCount {
		if err := errors.Join(ctx.Err(), e.writeShard(tx, old, shard, &n)); err != nil {
			return n, err
		}
		if relisted[shard] || tx.ValueChanged(shardName(shard)) {
			changed = append(changed, shard)
		}
	}
	if e.dryRun || changed == nil && !tx.ValueChanged(layoutName) {
		return n, nil
	}
	follows := c.beginWrite(before.State())
	defer c.endWrite()
	if err := tx.Commit(); err != nil {
		return n, err
	}
	if follows {
		_ = c.follow(old, changed) // the next request loads the catalogue, and reports any error
	}
	return n, nil
}

func (e edit) writeLayout(tx *table.Tx, old productfile.Layout) error {
	if e.layout == nil {
		return nil
	}
	next, err := e.layout(old)
	if err != nil || reflect.DeepEqual(next, old) {
		return err
	}
	return tx.PutJSON(layoutName, next)
}

func (e edit) writeShard(tx *table.Tx, old *stored, shard int, n *Changes) error {
	rows, err := e.rows(shard)
	if err != nil || len(rows) == 0 && e.absent == nil {
		return err
	}
	entries, err := readEntries(old.values, shardName(shard))
	if err != nil {
		return err
	}
	var w canon.Writer
	changed := false
	for was, row := range join(entries, rows) {
		next, err := e.change(was, row)
		if err != nil {
			return err
		}
		if next.body != nil {
			next.appendTo(&w)
		}
		if !bytes.Equal(next.body, was.body) {
			changed = true
			n.count(was, next)
		}
	}
	switch {
	case !changed || e.dryRun:
	case w.Buf == nil:
		tx.RemoveValue(shardName(shard))
	default:
		return tx.PutValue(shardName(shard), w.Buf)
	}
	return nil
}

// change returns the new entry of a product. It has no body if the product no longer exists.
func (e edit) change(was, row entry) (entry, error) {
	if row.body == nil && e.absent == nil {
		return was, nil
	}
	p, err := was.decode()
	if err != nil {
		return was, err
	}
	if row.body == nil {
		e.absent(&p)
	} else {
		given, err := row.decode()
		if err != nil {
			return was, err
		}
		e.apply(&p, given)
	}
	if !p.exists() {
		return entry{id: was.id}, nil
	}
	return p.encode(), nil
}

func (n *Changes) count(was, next entry) {
	wasListed, _ := was.state()
	isListed, _ := next.state()
	switch {
	case wasListed && isListed:
		n.Updated++
	case isListed:
		n.Added++
	case wasListed:
		n.Removed++
	}
}

func sortByID(entries []entry) {
	slices.SortStableFunc(entries, func(a, b entry) int { return bytes.Compare(a.id, b.id) })
}
