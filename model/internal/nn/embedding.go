package nn

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// embedding is a layer that replaces each id with the corresponding vector (row) of an embedding
// table. If all id columns share one table, the output is a sequence of vectors. If each id column
// has its own table, the columns' vectors are concatenated into one.
type embedding struct {
	shape   []int
	width   int   // length of the input's last axis
	columns []int // indices along the input's last axis that hold the ids to look up
	// first holds, for each id column, the index of the row at which its table starts. The tables
	// are stored consecutively.
	first  []int
	tables []int // number of rows in each table
	dim    int
	zeros  bool // whether the tables are initialised to zero
}

func newEmbedding(l LayerSpec, in [][]int) (layer, error) {
	last := len(in[0]) - 1
	e := &embedding{width: in[0][last], columns: l.Columns, tables: l.Rows, dim: l.Dim,
		zeros: l.Zeros}
	if err := CheckRange("dim", l.Dim, 1, MaxWidth); err != nil {
		return nil, err
	}
	if err := e.checkColumns(); err != nil {
		return nil, err
	}
	total, err := countRows(l.Rows, l.Dim)
	if err != nil {
		return nil, err
	}
	e.first = make([]int, len(e.columns))
	if len(l.Rows) == 1 {
		e.shape = append(slices.Clone(in[0][:last]), len(e.columns), l.Dim)
		return e, nil
	}
	if len(l.Rows) != len(e.columns) {
		return nil, fmt.Errorf("there are %d tables for %d columns; expected one table per column or a "+
			"single shared table",
			len(l.Rows), len(e.columns))
	}
	for i := len(l.Rows) - 1; i >= 0; i-- {
		total -= l.Rows[i]
		e.first[i] = total
	}
	e.shape = append(slices.Clone(in[0][:last]), len(e.columns)*l.Dim)
	return e, nil
}

// checkColumns returns an error if e.columns lists a column that the input does not have. If
// e.columns is nil, checkColumns fills it with all of the input's columns.
func (e *embedding) checkColumns() error {
	for _, c := range e.columns {
		if c < 0 || c >= e.width {
			return fmt.Errorf("column %d is out of range for an input with %d columns", c, e.width)
		}
	}
	if len(e.columns) > e.width {
		return fmt.Errorf("%d columns are listed, but the input has only %d", len(e.columns), e.width)
	}
	if e.columns == nil {
		for c := range e.width {
			e.columns = append(e.columns, c)
		}
	}
	return nil
}

// maxRows is the maximum number of rows in a table. Ids are stored as float32, which represents all
// integers up to this limit exactly.
const maxRows = 1 << 24

// countRows returns the number of rows in all tables, or an error if they are too large.
func countRows(tables []int, dim int) (int, error) {
	if len(tables) < 1 || len(tables) > maxLayers {
		return 0, fmt.Errorf("the number of tables is %d; expected 1 to %d", len(tables), maxLayers)
	}
	total := int64(0)
	for _, rows := range tables {
		if err := CheckRange("rows", rows, 1, maxRows); err != nil {
			return 0, err
		}
		total += int64(rows)
	}
	if total*int64(dim) > MaxParameters {
		return 0, fmt.Errorf("%d rows of %d values exceed the limit of 2^28 values", total, dim)
	}
	return int(total), nil
}

func (e *embedding) output() []int   { return e.shape }
func (e *embedding) scratch(int) int { return 0 }
func (e *embedding) work(int) int    { return 0 }
func (e *embedding) flops() int64    { return 0 }

func (e *embedding) rows() (rows, length int) {
	for _, r := range e.tables {
		rows += r
	}
	return rows, e.dim
}

func (e *embedding) size() int {
	rows, length := e.rows()
	return rows * length
}

func (e *embedding) tensors() []flat.Tensor {
	return tableTensors(e.tables, e.dim)
}

// tableTensors returns the tensors of embedding tables that are stored consecutively.
func tableTensors(tables []int, dim int) []flat.Tensor {
	var ts []flat.Tensor
	at := 0
	for i, rows := range tables {
		name := "weight"
		if len(tables) > 1 {
			name = fmt.Sprint("weight", i)
		}
		ts = append(ts, flat.Tensor{Name: name, Shape: []int{rows, dim}, Offset: at, Table: true})
		at += rows * dim
	}
	return ts
}

// init fills each row with random values whose norm is about 1, or with zeros if e.zeros is set.
func (e *embedding) init(params []float32, rng *rand.Rand) {
	clear(params)
	if !e.zeros {
		glorot(params, e.dim, e.dim, 1, rng)
	}
}

// table returns the number of rows in the embedding table of the j-th id column.
func (e *embedding) table(j int) int {
	if len(e.tables) > 1 {
		return e.tables[j]
	}
	return e.tables[0]
}

// row returns the embedding row for the id in the j-th id column, or -1 if that id is out of range.
// `position` is the input vector that contains the ids.
func (e *embedding) row(position []float32, j int) int {
	r := ID(position[e.columns[j]], e.table(j))
	if r < 0 {
		return r
	}
	return e.first[j] + r
}

func (e *embedding) badID(in []float32) (at, rows int) {
	for p := 0; p < len(in); p += e.width {
		for j, c := range e.columns {
			if e.row(in[p:], j) < 0 || in[p+c] != float32(int(in[p+c])) {
				return p + c, e.table(j)
			}
		}
	}
	return -1, 0
}

func (e *embedding) reads(each func(column, rows int)) {
	for j, c := range e.columns {
		each(c, e.table(j))
	}
}

func (e *embedding) markRows(in []float32, rows *rowSet) {
	for ; len(in) > 0; in = in[e.width:] {
		for j := range e.columns {
			rows.add(e.row(in, j))
		}
	}
}

// forward looks up each id's row, and outputs zeros for an id that is out of range. Such ids occur
// only at prediction time.
func (e *embedding) forward(p *pass) {
	in, out := e.examples(p), p.out
	for ; len(in) > 0; in = in[e.width:] {
		for j := range e.columns {
			if r := e.row(in, j); r >= 0 {
				copy(out[:e.dim], p.params[r*e.dim:])
			} else {
				clear(out[:e.dim])
			}
			out = out[e.dim:]
		}
	}
}

// examples returns the layer's input values for the current batch, which has p.n examples.
func (e *embedding) examples(p *pass) []float32 {
	return p.in[0][:p.n*flat.NumElements(e.shape)/(e.dim*len(e.columns))*e.width]
}

// backward updates the rows in batch order. A row that occurs twice receives both gradients.
func (e *embedding) backward(p *pass) {
	if p.grad != nil {
		p.rows.clear()
	}
	in, dout := e.examples(p), p.dout
	for ; len(in) > 0; in = in[e.width:] {
		for j := range e.columns {
			p.addToRow(e.row(in, j), dout[:e.dim], 1)
			dout = dout[e.dim:]
		}
	}
}

// addToRow adds scale·d to the gradient of one row of an embedding table. If p.grad is nil, it
// applies the SGD step directly to the row instead.
func (p *pass) addToRow(row int, d []float32, scale float32) {
	at := row * len(d)
	if p.grad == nil {
		kernel.Axpy(p.params[at:at+len(d)], -p.rate*scale, d)
		return
	}
	g := p.grad[at : at+len(d)]
	if p.rows.add(row) {
		clear(g)
	}
	kernel.Axpy(g, scale, d)
}

func (e *embedding) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	ids, last := g.CastIDs(in[0]), len(in[0].Shape)
	before := in[0].Shape[: last-1 : last-1] // limit the capacity so that append makes a copy
	if len(e.tables) == 1 {
		picked := g.Gather(ids, g.Ints(e.columns...), last)
		return onnx.Value{Name: g.LookUp(g.Table(g.LayerWeights[0]), picked,
			append(before, len(e.columns))...),
			Shape: e.shape}
	}
	var parts []string
	for j, c := range e.columns {
		picked := g.Reshape(g.Gather(ids, g.Ints(c), last), before...)
		parts = append(parts, g.LookUp(g.Table(g.LayerWeights[j]), picked, before...))
	}
	return onnx.Value{Name: g.Op("Concat", parts, onnx.IntAttribute("axis", last)), Shape: e.shape}
}
