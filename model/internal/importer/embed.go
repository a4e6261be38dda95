package importer

import (
	"slices"

	"choir.example/model/internal/nn"
)

// embed imports an operator that looks up input ids in a constant embedding table. The ONNX graph
// may transform the ids before the lookup, by mapping categories to integers or by adding offsets.
// choir's embedding layer reads the network's input directly, so embed rearranges the table's rows
// to get the same result.
func (c *call) embed(ids value) (value, error) {
	table, err := c.constantInput(0, len(c.args[0].shape))
	if err != nil {
		return value{}, err
	}
	n := table.shape[0]
	spec := nn.LayerSpec{Name: c.module(), Kind: "embedding", Rows: []int{n},
		Dim: size(table.shape[1:])}
	origins := make([]origin, len(ids.indices))
	for i, place := range ids.indices {
		var ok bool
		if origins[i], ok = c.originOf(ids.layer, int(place)); !ok || len(c.in.Shape) != 1 || ids.float {
			return value{}, unsupported("an embedding lookup whose indices are not ids from the " +
				"input columns")
		}
		spec.Columns = append(spec.Columns, origins[i].index)
	}
	l := newLayer(spec, []int{len(ids.indices), spec.Dim}, c.input)
	l.tensors = [][]float32{table.floats}
	if slices.ContainsFunc(origins, func(o origin) bool { return !o.isInput() }) {
		if err := c.chooseRows(l, origins); err != nil {
			return value{}, err
		}
	}
	return c.viewOf(l, slices.Concat(ids.shape, table.shape[1:]), ids.batchAxis)
}

// chooseRows rebuilds the table of the embedding layer l so that input values can be used directly
// as row indices. Each input column gets its own table. Row i of that table is the embedding that
// the imported graph looks up for the input value i. If these tables are all equal, the columns
// share one.
func (b *builder) chooseRows(l *layer, origins []origin) error {
	table, lists, alike := l.tensors[0], make([][]int, len(origins)), true
	for i, o := range origins {
		var err error
		if lists[i], err = b.embeddingRows(o, l.Rows[0]); err != nil {
			return err
		}
		alike = alike && slices.Equal(lists[i], lists[0])
	}
	if alike {
		lists = lists[:1]
	} else {
		l.shape = []int{size(l.shape)}
	}
	l.Rows, l.tensors = nil, nil
	for _, rows := range lists {
		if err := chargeBudget(&b.constantBudget, len(rows), l.Dim); err != nil {
			return err
		}
		own := make([]float32, len(rows)*l.Dim)
		for i, row := range rows {
			if row >= 0 {
				copy(own[i*l.Dim:], table[row*l.Dim:][:l.Dim])
			}
		}
		l.Rows, l.tensors = append(l.Rows, len(rows)), append(l.tensors, own)
	}
	return nil
}
