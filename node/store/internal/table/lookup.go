package table

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/engine"
	"choir.example/node/store/internal/keyindex"
)

// View is a state of a table in which rows can be looked up: a snapshot, or a transaction.
type View struct {
	State *engine.State
	Value func(room []byte, name string) ([]byte, error)
	Read  func(b *engine.Block, into *engine.Rows) error
}

// ViewOf returns the view of a snapshot.
func ViewOf(sn *engine.Snapshot) View { return View{sn.State(), sn.ValueInto, sn.ReadBlock} }

// View returns the view of the transaction's base, with the transaction's edits to its rows.
func (tx *Tx) View() View {
	return View{tx.Base(), tx.ValueInto,
		func(b *engine.Block, into *engine.Rows) error { return tx.Read(b.Place, into) }}
}

// viewValues lets a key index be read from a view.
type viewValues struct {
	keyindex.Values // nil, because lookups write nothing
	view            View
}

func (v viewValues) Get(room []byte, name string) ([]byte, error) {
	return v.view.Value(room, name)
}

// EachLine calls `do` for every stored line, in any source, of the records of a few rows that have
// a key or an order number. The line is row i of `block`, which is valid during the call. `layout`
// must be that of the given rows. Only the blocks that may hold the records are read.
func (v View) EachLine(
	layout *records.Layout, rows []schemas.Row,
	do func(record records.Record, block *engine.Rows, i int) error,
) error {
	wanted := make([]records.Record, 0, len(rows))
	var orders []schemas.Row
	for _, row := range rows {
		record := layout.Of(row)
		if record.Kind.HasID() {
			wanted = append(wanted, record)
		}
		if record.Kind == records.Order {
			orders = append(orders, row)
		}
	}
	slices.SortFunc(wanted, compareRecords)
	wanted = slices.Compact(wanted)
	if len(wanted) == 0 {
		return nil
	}
	places, err := v.placesOfKeys(wanted)
	if err != nil {
		return err
	}
	mayHaveOrders := periodOfOrders(layout, orders)
	stored := records.NewLayout(v.State.Schema)
	var block engine.Rows
	for _, b := range v.State.Blocks {
		if !places[b.Place] && !mayHaveOrders(b.Times()) {
			continue
		}
		if err := v.Read(b, &block); err != nil {
			return err
		}
		for i := range block.Len() {
			record := stored.Of(block.Row(i))
			_, isWanted := slices.BinarySearchFunc(wanted, record, compareRecords)
			if !isWanted || block.Meta[i].Hidden&HiddenErased != 0 {
				continue
			}
			if err := do(record, &block, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// EachExported calls `do` for the rows from files whose time lies in a closed interval. The row is
// row i of `block`, which is valid during the call, and belongs to the import `own`. Only imports
// after the Unix time `after` are read.
func (v View) EachExported(
	layout *records.Layout, first, last float64, after int64,
	do func(own *engine.ImportRecord, block *engine.Rows, i int),
) error {
	imports := engine.ImportsByID(v.State.Imports)
	var block engine.Rows
	for _, b := range v.State.Blocks {
		own := imports[b.ImportID]
		if own.Feedback || own.Time.Unix() <= after || !b.Times().MayOverlap(first, last) ||
			isOnlyPosted(b, own) {
			continue
		}
		if err := v.Read(b, &block); err != nil {
			return err
		}
		for i := range block.Len() {
			at, dated := layout.Time(block.Row(i))
			if dated && first <= at && at <= last && !engine.OriginOf(&block.Meta[i]).IsPosted(own) {
				do(own, &block, i)
			}
		}
	}
	return nil
}

func isOnlyPosted(b *engine.Block, own *engine.ImportRecord) bool {
	for origin := range b.Origins() {
		if !origin.IsPosted(own) {
			return false
		}
	}
	return true
}

// placesOfKeys returns the blocks that the key index gives for the sorted records that have a key.
func (v View) placesOfKeys(wanted []records.Record) (map[uint64]bool, error) {
	places := map[uint64]bool{}
	if !v.State.Schema.Keyed() {
		return places, nil
	}
	index, err := keyindex.Open(viewValues{view: v}, keyIndexName)
	if err != nil {
		return nil, withRepairHint(err)
	}
	sources, err := ReadSources(func(name string) ([]byte, error) { return v.Value(nil, name) })
	if err != nil {
		return nil, err
	}
	meeting := sources.Meeting(records.Loose)
	// In order, each page of the index is read once.
	for _, record := range wanted {
		for i := 0; record.Kind == records.Key && i < len(meeting); i++ {
			e, found, err := index.Find(IndexKey(KeyOf(record), meeting[i]))
			if err != nil {
				return nil, withRepairHint(err)
			}
			if found {
				places[e.Place] = true
			}
		}
	}
	return places, nil
}

// KeyOf returns the key of a record of the kind records.Key.
func KeyOf(r records.Record) keyindex.Key { return keyindex.Key{High: r.High, Low: r.Low} }

func compareRecords(a, b records.Record) int {
	if a.High != b.High {
		return cmp.Compare(a.High, b.High)
	}
	return cmp.Or(cmp.Compare(a.Low, b.Low), cmp.Compare(a.Kind, b.Kind))
}

// periodOfOrders returns a test for the blocks that may hold the orders of the given lines.
func periodOfOrders(layout *records.Layout, rows []schemas.Row) func(engine.TimeRange) bool {
	const day = records.LongestDay
	first := math.Inf(1)
	last := math.Inf(-1)
	undated := false
	for _, row := range rows {
		if at, dated := layout.Time(row); dated {
			first = min(first, at-day)
			last = max(last, at+day)
		} else {
			undated = true
		}
	}
	return func(t engine.TimeRange) bool {
		return first <= last && t.MayOverlap(first, last) || undated && t.MayBeUndated()
	}
}
