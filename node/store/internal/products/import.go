package products

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"choir.example/internal/data/productfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/canon"
	"choir.example/internal/usererr"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// ErrRepeatedID means that a file has different rows for one product.
var ErrRepeatedID = errors.New("an id has different rows")

// Imported is the result of Import.
type Imported struct {
	Changes
	Rows    int                 `json:"rows"`
	Skipped int                 `json:"skipped,omitempty"`
	Columns productfile.Columns `json:"columns"`
	// Unmatched is true if the table lists items, but none of the file's. Its ids
	// are then probably of another kind.
	Unmatched bool `json:"unmatched,omitempty"`
}

// Import atomically adds or updates the products of a file. It takes the table's lock only after it
// has read the file.
func (c *Catalogue) Import(
	ctx context.Context, file io.Reader, o productfile.Options,
) (done Imported, err error) {
	schema, err := c.schema()
	if err != nil {
		return done, err
	}
	var known productfile.Layout
	if err := readJSON(c.table, layoutName, &known); err != nil {
		return done, usererr.WithKind(err, engine.ErrNotStored)
	}
	tx := c.table.Begin()
	defer tx.Abort()
	in := &incoming{tx: tx, options: o}
	var failure error // of the node, and not of the file
	read, err := productfile.Read(file, o, schema, known, func(row productfile.Row) error {
		failure = cmp.Or(ctx.Err(), in.add(row))
		return failure
	})
	if err != nil {
		return done, cmp.Or(failure, usererr.WithKind(err, productfile.ErrInvalid))
	}
	e := edit{rows: in.take, dryRun: o.DryRun,
		layout: func(l productfile.Layout) (productfile.Layout, error) {
			return l.After(o, read.Columns)
		},
		apply: func(p *product, row product) {
			if o.Replace {
				p.unlist()
			}
			p.update(row.Row)
		}}
	if o.Replace {
		e.absent = (*product).withdraw
	}
	done = Imported{Rows: read.Rows, Skipped: read.Skipped, Columns: read.Columns,
		Unmatched: read.Unmatched}
	done.Changes, err = c.commit(ctx, tx, e)
	return done, err
}

// Clear removes all products and attributes. The list of unavailable items stays.
func (c *Catalogue) Clear(ctx context.Context) (Changes, error) {
	if _, err := c.schema(); err != nil {
		return Changes{}, err
	}
	tx := c.table.Begin()
	defer tx.Abort()
	return c.commit(ctx, tx, edit{rows: noRows,
		absent: func(p *product) { *p = product{Row: productfile.Row{ID: p.ID}} },
		layout: func(productfile.Layout) (productfile.Layout, error) {
			return productfile.Layout{}, nil
		}})
}

// spillBytes is the size at which a shard's incoming rows leave memory.
const spillBytes = 32 << 10

// incoming divides a file's rows among the shards. It spills them into values of the transaction,
// which are encrypted, and removes those before the commit.
type incoming struct {
	tx      *table.Tx
	options productfile.Options
	buffers [shardCount]canon.Writer
	spills  [shardCount]int
}

func spillName(shard, spill int) string {
	return fmt.Sprintf("%sincoming/%d/%d", engine.LocalPrefix, shard, spill)
}

func (in *incoming) add(row productfile.Row) error {
	p := product{Row: row}
	e := p.encode()
	shard := shardOf(e.id)
	w := &in.buffers[shard]
	e.appendTo(w)
	if len(w.Buf) < spillBytes {
		return nil
	}
	err := in.tx.PutValue(spillName(shard, in.spills[shard]), w.Buf)
	in.spills[shard]++
	w.Buf = w.Buf[:0]
	return err
}

// take returns a shard's rows, one for each id, and frees them.
func (in *incoming) take(shard int) (rows []entry, _ error) {
	for spill := range in.spills[shard] {
		part, err := readEntries(in.tx, spillName(shard, spill))
		if err != nil {
			return nil, err
		}
		rows = append(rows, part...)
		in.tx.RemoveValue(spillName(shard, spill))
	}
	last, err := decodeEntries(in.buffers[shard].Buf)
	if err != nil {
		return nil, err
	}
	in.buffers[shard].Buf = nil
	rows = append(rows, last...)
	sortByID(rows)
	distinct := rows[:0]
	for _, row := range rows {
		at := len(distinct) - 1
		if at < 0 || !bytes.Equal(distinct[at].id, row.id) {
			distinct = append(distinct, row)
		} else if distinct[at], err = in.combine(distinct[at], row); err != nil {
			return nil, err
		}
	}
	return distinct, nil
}

// combine returns the row that stands for two rows with the same id.
func (in *incoming) combine(first, later entry) (entry, error) {
	p, err := first.decode()
	if err != nil {
		return first, err
	}
	other, err := later.decode()
	if err != nil {
		return first, err
	}
	line := other.Line
	other.Line = p.Line
	if in.options.Variants {
		err = p.addVariant(other.Row)
	} else if !bytes.Equal(other.encode().body, first.body) {
		err = usererr.WithKind(fmt.Errorf("id %s is also on line %d, with other values",
			schemas.Quoted(p.ID), p.Line), ErrRepeatedID)
	}
	if err != nil {
		err = fmt.Errorf("%s:%d: %w", in.options.Name, line, err)
		return first, usererr.WithKind(err, productfile.ErrInvalid)
	}
	return p.encode(), nil
}
