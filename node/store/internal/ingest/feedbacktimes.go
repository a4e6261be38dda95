package ingest

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/table"
)

// dateByPrediction gives the outcome's undated rows the time of their prediction, if a label delay
// or a history needs a time, or if an export can find them only by their time. If it is not known,
// it sets Outcome.needsTime instead.
func (o *Outcome) dateByPrediction(
	s *schemas.Schema, layout *records.Layout, countsTime func() (bool, error),
) error {
	needsAny := s.LabelDelay != "" || s.History != nil
	o.Rows = slices.Clone(o.Rows)
	for i, row := range o.Rows {
		kind := layout.KindOf(row)
		if _, dated := layout.Time(row); dated || !layout.HasTime() || kind.HasID() && !needsAny {
			continue
		}
		counts, err := countsTime()
		switch {
		case err != nil:
			return err
		case o.Predicted == 0:
			o.needsTime = o.Resent && kind != records.Key && !counts
		case needsAny || !counts:
			timeAt, _ := s.Place(timeColumn(s))
			o.Rows[i] = slices.Clone(row)
			o.Rows[i][timeAt] = float64(o.Predicted)
			if kind != records.Key && layout.KindOf(o.Rows[i]) == records.Key {
				return fmt.Errorf("the time is part of the table's key, so it cannot be guessed; "+
					"include the input %s in predictions", timeColumn(s))
			}
			o.Undated = true // so that the guess cannot make the row look newer than an erasure
			o.guessed = kind != records.Key
		}
	}
	return nil
}

// dateByTable gives the rows that are still undated the time of their order or, if a label delay or
// a history needs one, the time of their arrival.
func dateByTable(tx *table.Tx, rows []schemas.Row, arrived int64) error {
	if err := dateByOrders(tx, rows); err != nil {
		return err
	}
	for _, row := range rows {
		schemas.FillTime(tx.Schema(), row, arrived)
	}
	return nil
}

func timeColumn(s *schemas.Schema) string {
	isTime := func(c schemas.Column) bool { return c.Kind == schemas.Time }
	return s.Columns[slices.IndexFunc(s.Columns, isTime)].Name
}

func errNeedsTime(s *schemas.Schema) error {
	return fmt.Errorf("the prediction is no longer cached, and its inputs have neither a key nor a "+
		"time, so an export would store the row again; include the input %s", timeColumn(s))
}

// countsTime reports whether the first stored time is a counter, such as the number of a week.
func countsTime(tx *table.Tx, layout *records.Layout) (bool, error) {
	var rows engine.Rows
	for _, b := range tx.Base().Blocks {
		times := b.Times()
		if times.Known && times.First <= times.Last {
			return !series.IsDate(times.Last), nil
		}
		if times.Known {
			continue
		}
		if err := tx.Read(b.Place, &rows); err != nil {
			return false, err
		}
		for i := range rows.Len() {
			if at, dated := layout.Time(rows.Row(i)); dated {
				return !series.IsDate(at), nil
			}
		}
	}
	return false, nil
}

// numberedLines is what a table without a key holds under one order number.
type numberedLines struct {
	lines       []records.Line // those of one day
	severalDays bool
}

// dateByOrders gives a row with an order number but no time the time of its stored order, because
// an order is found by its day. If the number occurs on several days, the row stays as it is.
//
// Order numbers have no index, so this reads the whole table if there is such a row.
func dateByOrders(tx *table.Tx, rows []schemas.Row) error {
	layout := records.NewLayout(tx.Schema())
	if layout.Kind() != records.Order || !layout.HasTime() {
		return nil
	}
	orders := map[uint64]*numberedLines{}
	for _, row := range rows {
		if number, ok := undatedNumber(layout, row); ok {
			orders[number] = &numberedLines{}
		}
	}
	if len(orders) == 0 {
		return nil
	}
	collect := func(_ *engine.Block, block *engine.Rows, i int) error {
		number, numbered := layout.Number(block.Row(i))
		if o := orders[number]; numbered && o != nil && block.Meta[i].Hidden == 0 {
			o.add(layout, records.Line{Row: block.Row(i), Aliases: block.Meta[i].Aliases})
		}
		return nil
	}
	if err := tx.EachRow(context.Background(), tx.Base().Blocks, collect); err != nil {
		return err
	}
	for _, row := range rows {
		number, ok := undatedNumber(layout, row)
		if !ok || orders[number].severalDays {
			continue
		}
		lines := orders[number].lines
		if i := layout.Pair(records.Order, lines, []records.Line{{Row: row}})[0]; i >= 0 {
			layout.TakeTime(row, lines[i].Row)
		}
	}
	return nil
}

func undatedNumber(layout *records.Layout, row schemas.Row) (number uint64, ok bool) {
	if _, dated := layout.Time(row); dated {
		return 0, false
	}
	return layout.Number(row)
}

func (o *numberedLines) add(layout *records.Layout, line records.Line) {
	at, dated := layout.Time(line.Row)
	if !dated || o.severalDays {
		return
	}
	if len(o.lines) > 0 {
		first, _ := layout.Time(o.lines[0].Row)
		o.severalDays = layout.Day(first) != layout.Day(at)
	}
	line.Row = slices.Clone(line.Row)
	o.lines = append(o.lines, line)
}
