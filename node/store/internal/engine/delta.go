package engine

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"reflect"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/canon"
)

// delta is the journal record of one or more small transactions. It holds the changed import
// records and values in full, but only the changed rows of each block.
type delta struct {
	imports []*ImportRecord   // new contents of the changed import records
	blocks  []blockDelta      // oldest first; a block may occur more than once
	values  map[string][]byte // the table's changed metadata values, by name; nil means removed
	hints   map[FeedbackKey]uint64
	growth  []columnDelta // the extensions of the schema, oldest first
}

// blockDelta is the difference between two consecutive versions of a block.
type blockDelta struct {
	*Block       // the new version of the block
	at     []int // indexes of the changed rows
	plain  []byte
}

// delta returns the journal record of the transaction, whose row counts must be up to date. It
// returns false if the journal cannot represent the transaction, which is the case if the
// transaction:
//
//   - removes a block or an import,
//   - writes a block without changing any of its rows, or
//   - changes the schema other than by adding categories or changing ranges.
func (tx *Tx) delta() (d *delta, ok bool) {
	d = &delta{values: map[string][]byte{}, hints: tx.hints}
	if tx.newSchema {
		if d.growth, ok = schemaDelta(tx.base.state.Schema, tx.schema); !ok {
			return nil, false
		}
	}
	for _, r := range tx.Imports() {
		if tx.imports[r.ID] != nil {
			d.imports = append(d.imports, r)
		}
	}
	if len(d.imports) < len(tx.imports) {
		return nil, false
	}
	for _, b := range tx.written {
		one, err := tx.blockDelta(b)
		if err != nil || len(one.at) == 0 {
			return nil, false
		}
		d.blocks = append(d.blocks, one)
	}
	for name := range tx.values {
		b, err := tx.Value(name)
		if err != nil {
			return nil, false
		}
		d.values[name] = b
	}
	return d, true
}

func (tx *Tx) blockDelta(b *Block) (d blockDelta, err error) {
	if b == nil {
		return d, nil
	}
	before, after := tx.db.takeRows(), tx.db.takeRows()
	defer tx.db.spareRows.Put(before)
	defer tx.db.spareRows.Put(after)
	if old := tx.base.state.Block(b.Place); old != nil {
		err = tx.base.ReadBlock(old, before)
	}
	if err := errors.Join(err, tx.Read(b.Place, after)); err != nil {
		return d, err
	}
	differ := Batch{width: after.width}
	for i, m := range after.Meta {
		if i >= before.Len() || before.Meta[i] != m || !sameBits(before.Row(i), after.Row(i)) {
			differ.add(after.Row(i), m)
			d.at = append(d.at, i)
		}
	}
	if differ.Len() > 0 {
		d.Block, d.plain = b, differ.encode(tx.shape)
	}
	return d, nil
}

func sameBits(a, b schemas.Row) bool {
	return slices.EqualFunc(a, b,
		func(x, y float64) bool { return math.Float64bits(x) == math.Float64bits(y) })
}

// followedBy returns one record with the effect of d and then of `later`.
func (d *delta) followedBy(later *delta) *delta {
	both := &delta{imports: slices.Clone(d.imports), blocks: slices.Concat(d.blocks, later.blocks),
		values: maps.Clone(d.values), hints: maps.Clone(d.hints),
		growth: slices.Concat(d.growth, later.growth)}
	for _, r := range later.imports {
		i := slices.IndexFunc(both.imports, func(old *ImportRecord) bool { return old.ID == r.ID })
		if i < 0 {
			both.imports = append(both.imports, r)
		} else {
			both.imports[i] = r
		}
	}
	maps.Copy(both.values, later.values)
	maps.Copy(both.hints, later.hints)
	return both
}

func (d *delta) encode() []byte {
	var w canon.Writer
	w.Uint(uint64(len(d.imports)))
	for _, r := range d.imports {
		w.Bytes(r.encode())
	}
	w.Uint(uint64(len(d.blocks)))
	for _, b := range d.blocks {
		w.Uint(b.Place)
		w.Bytes(b.Block.encode())
		w.Uint(uint64(len(b.at)))
		for _, i := range b.at {
			w.Uint(uint64(i))
		}
		w.Bytes(b.plain)
	}
	w.Uint(uint64(len(d.values)))
	for name, b := range d.values {
		w.String(name)
		w.Bool(b != nil)
		w.Bytes(b)
	}
	w.Uint(uint64(len(d.hints)))
	for answer, place := range d.hints {
		w.Fixed(answer[:])
		w.Uint(place)
	}
	if d.growth != nil {
		growth, _ := json.Marshal(d.growth) // encoding cannot fail for a valid schema
		w.Bytes(growth)
	}
	return w.Buf
}

func decodeDelta(encoded []byte) (d *delta, err error) {
	r := canon.NewReader(encoded)
	d = &delta{values: map[string][]byte{}, hints: map[FeedbackKey]uint64{}}
	for range r.Len(1) {
		one := &ImportRecord{}
		d.imports, err = append(d.imports, one), errors.Join(err, json.Unmarshal(r.Bytes(), one))
	}
	for range r.Len(1) {
		b, malformed := decodeBlock(r.Uint(), r.Bytes())
		one := blockDelta{Block: b}
		for range r.Len(1) {
			one.at = append(one.at, int(r.Uint()))
		}
		one.plain = r.Bytes()
		d.blocks, err = append(d.blocks, one), errors.Join(err, malformed)
	}
	for range r.Len(1) {
		name, present, b := r.String(), r.Bool(), r.Bytes()
		d.values[name] = nil
		if present {
			d.values[name] = append([]byte{}, b...)
		}
	}
	for range r.Len(1) {
		var answer FeedbackKey
		copy(answer[:], r.Fixed(len(answer)))
		d.hints[answer] = r.Uint()
	}
	if r.More() {
		err = errors.Join(err, json.Unmarshal(r.Bytes(), &d.growth))
	}
	return d, errors.Join(err, r.Close())
}

// apply applies the changes in d to the transaction.
func (tx *Tx) apply(d *delta) error {
	if d.growth != nil {
		if err := tx.applyGrowth(d.growth); err != nil {
			return err
		}
	}
	for _, r := range d.imports {
		if own := tx.EditImport(r.ID); own == nil {
			tx.AddImport(*r)
		} else { // keep the existing row counts; Commit updates them from the blocks
			counted := *own
			*own = *r
			own.Rows, own.Hidden, own.Waiting = counted.Rows, counted.Hidden, counted.Waiting
			own.Train, own.Validation, own.Held = counted.Train, counted.Validation, counted.Held
		}
	}
	for _, b := range d.blocks {
		if err := tx.applyBlock(b); err != nil {
			return err
		}
	}
	for name, b := range d.values {
		if b == nil {
			tx.RemoveValue(name)
		} else if err := tx.PutValue(name, b); err != nil {
			return err
		}
	}
	for answer, place := range d.hints {
		tx.hints[answer] = place
	}
	return nil
}

// applyBlock replays a journalled change to one block, by combining the changed rows in d with the
// block's stored rows. If the stored block is damaged, it remains damaged and only its row counts
// are updated.
func (tx *Tx) applyBlock(d blockDelta) error {
	tx.db.lastPlace.Store(max(tx.db.lastPlace.Load(), d.Place))
	var before, differ Rows
	err := tx.Read(d.Place, &before)
	if IsBlockError(err) {
		damaged := *d.Block
		damaged.body, damaged.marks = tx.Block(d.Place).body, bytes.Clone(d.marks)
		tx.written[d.Place] = &damaged
		return nil
	}
	if err != nil && !errors.Is(err, ErrNoBlock) {
		return err
	}
	if err := differ.decode(d.plain, tx.shape.Width(), nil); err != nil {
		return err
	}
	after, next := Batch{width: differ.width, place: d.Place}, 0
	for i := range d.Len() {
		switch {
		case next < len(d.at) && d.at[next] == i:
			after.add(differ.Row(next), differ.Meta[next])
			next++
		case i < before.Len():
			after.add(before.Row(i), before.Meta[i])
		default:
			return tx.loseBlock(d)
		}
		after.Meta[i].Hidden = 0
	}
	err = errors.Join(applyMarks(d.marks, after.Meta), applyOrigins(d.origins, after.Meta))
	if err != nil {
		return err
	}
	return tx.write(d.ImportID, &after)
}

// loseBlock adds block d and marks it as damaged. It is called when the journal changes a block
// that the store's block directory does not list. The rows that the block held before the change
// are then lost.
func (tx *Tx) loseBlock(d blockDelta) (err error) {
	damaged := *d.Block
	damaged.body, err = tx.stage(nil)
	tx.setBlock(d.Place, &damaged)
	return err
}

// columnDelta is the journal's record of how one column of the schema was extended. A single new
// row can add a category to a list that fills hundreds of pages, so the journal stores only the
// additions instead of the whole schema.
type columnDelta struct {
	At       int      // index of the column
	Words    []string // categories appended to the column
	Min, Max float64
	LongTail bool
}

// schemaDelta returns the categories and range changes that turn the first schema into the second.
// ok is false if the schemas also differ in some other way.
func schemaDelta(before, after *schemas.Schema) (grown []columnDelta, ok bool) {
	if before == nil || len(before.Columns) != len(after.Columns) {
		return nil, false
	}
	// The lists may be long, so they are not copied, and not compared if they share their memory.
	expected := *before
	expected.Columns = slices.Clone(before.Columns)
	for k := range after.Columns {
		was := &expected.Columns[k]
		c := &after.Columns[k]
		if !schemas.StartsWith(c.Categories, was.Categories) {
			return nil, false
		}
		if n := len(was.Categories); n < len(c.Categories) || c.Min != was.Min || c.Max != was.Max {
			grown = append(grown, columnDelta{k, c.Categories[n:], c.Min, c.Max, c.LongTail})
			was.Min, was.Max = c.Min, c.Max
			was.LongTail = c.LongTail
		}
		was.Categories = c.Categories
	}
	return grown, reflect.DeepEqual(&expected, after)
}

// grownBy returns a copy of the schema `before`, with the added categories and changed ranges from
// `grown` applied. It appends in place, so that a replay does not copy a list for each record. No
// writer is active during a replay.
func grownBy(before *schemas.Schema, grown []columnDelta) *schemas.Schema {
	after := *before
	after.Columns = slices.Clone(before.Columns)
	for _, d := range grown {
		c := &after.Columns[d.At]
		c.Categories = append(c.Categories, d.Words...)
		c.Min, c.Max = d.Min, d.Max
		c.LongTail = d.LongTail
	}
	return &after
}

// applyGrowth applies the schema extensions of a delta to the transaction.
func (tx *Tx) applyGrowth(grown []columnDelta) error {
	if tx.schema == nil || slices.ContainsFunc(grown,
		func(d columnDelta) bool { return d.At < 0 || d.At >= len(tx.schema.Columns) }) {
		return errors.New("a journal record extends a column that is not in the schema")
	}
	tx.SetSchema(grownBy(tx.schema, grown))
	return nil
}
