package ingest

import (
	"cmp"
	"context"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// The gate blocks a row by its customer or by its record. This file has what needs the result of
// pairing, or may be done only if the file is accepted.

// blockErasedSales drops the new rows without ids and customers that stand for erased rows. A row
// that the gate has blocked uses up the tombstone of its sale first.
func (p *planner) blockErasedSales() error {
	if !p.gate.HasTombstones() || p.layout.Kind() == records.Key {
		return nil
	}
	p.unknownSales = forget.Sales{}
	err := p.eachBlocked(func(row schemas.Row) error {
		if !p.gate.UseSale(row, p.tx.Schema()) && p.layout.HasCustomer(row) {
			p.unknownSales[p.layout.SaleHash(row)]++
		}
		return nil
	})
	if err != nil {
		return err
	}
	return p.eachFresh(func(n int, row schemas.Row, _ *engine.Meta) error {
		if !p.layout.KindOf(row).HasID() && p.layout.LacksCustomer(row) &&
			p.gate.BlocksSale(row, p.tx.Schema()) {
			p.settle(n)
		}
		return nil
	})
}

// dropErasedSessions drops the new and the stored guest events of the sessions in which a file
// names an erased customer.
func (p *planner) dropErasedSessions(ctx context.Context) error {
	if len(p.gate.Sessions) == 0 || p.src.batch {
		return nil
	}
	covers := p.gate.Sessions.Covers(p.tx.Schema())
	err := p.eachFresh(func(n int, row schemas.Row, _ *engine.Meta) error {
		if covers(row, p.now) {
			p.settle(n)
			p.gate.Blocked++
		}
		return nil
	})
	if err != nil {
		return err
	}
	return findGuestEvents(ctx, p.tx, p.gate.Sessions, p.erased)
}

// findGuestEvents adds the stored guest events of erased sessions to a set. It reads the whole
// table, because a session may have begun at any time.
func findGuestEvents(ctx context.Context, tx *table.Tx, of forget.Sessions, into rowSet) error {
	covers := of.Covers(tx.Schema())
	return tx.EachRow(ctx, tx.Base().Blocks, func(b *engine.Block, rows *engine.Rows, i int) error {
		if covers(rows.Row(i), rows.Meta[i].Arrived) {
			into.add(refOf(b.Place, i))
		}
		return nil
	})
}

// blockErasedRecords adds tombstones for the sessions, records and sales for which the file names
// an erased customer. The erasure knew only those that were stored with the name.
func (p *planner) blockErasedRecords() error {
	if _, err := p.tx.BlockSessions(p.gate.Sessions); err != nil {
		return err
	}
	const batchRows = 1 << 12
	var rows []schemas.Row
	err := p.eachBlocked(func(row schemas.Row) (err error) {
		if !p.layout.KindOf(row).HasID() {
			return nil
		}
		if rows = append(rows, slices.Clone(row)); len(rows) == batchRows {
			err = p.tx.BlockRecords(p.source, rows)
			rows = rows[:0]
		}
		return err
	})
	if err != nil || len(p.in.blocked) == 0 {
		return err
	}
	return cmp.Or(p.tx.BlockRecords(p.source, rows), p.tx.BlockSales(p.unknownSales))
}

func (p *planner) eachBlocked(do func(schemas.Row) error) error {
	for n := p.in.count; n < p.in.total(); n++ {
		if !p.in.isBlocked(n) {
			continue
		}
		line, err := p.in.line(n)
		if err == nil {
			err = do(line.Row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
