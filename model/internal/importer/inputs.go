package importer

import (
	"fmt"
	"slices"

	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnxfile"
)

// bindInputs assigns each graph input its position in a row. If all inputs are named after columns,
// each reads the column with its name. Otherwise the inputs read the row in order.
func (b *builder) bindInputs() error {
	outline := nn.Spec{Input: b.in.Shape, Layers: make([]nn.LayerSpec, 1)}
	if err := outline.CheckOutline(); err != nil {
		return err
	}
	inputs, width := b.graph.Inputs, size(b.in.Shape)
	byName := map[string]Column{}
	b.columnAt = map[int32]*Column{}
	for i, c := range b.in.Columns {
		byName[c.Name] = c
		for k := range c.Width {
			b.columnAt[int32(c.At+k)] = &b.in.Columns[i]
		}
	}
	var strangers []string
	for _, in := range inputs {
		if byName[in.Name].Width == 0 {
			strangers = append(strangers, in.Name)
		}
	}
	named := strangers == nil
	if named && len(inputs) == 1 && b.widthAt(0, inputs[0]) == width {
		// The graph has a single input, which is as wide as the whole row. If a column has the same
		// name, that is a coincidence. Match the input to the row by position instead of by name.
		named = false
	}
	next := 0
	for _, in := range inputs {
		c := byName[in.Name]
		if !named {
			own := c
			c = Column{At: next, Width: b.widthAt(next, in)}
			next += c.Width
			misplaced := own.Width > 0 && own.At != c.At || next > width || c.Width == 0
			if misplaced && strangers != nil && len(strangers) < len(inputs) {
				return fmt.Errorf("the schema has no columns for the model's inputs %.80q; add a feature "+
					"column for each input (not a key, owner or ignored column), or rename all of the graph's "+
					"inputs to match the schema's columns", strangers[:min(len(strangers), 20)])
			}
		}
		if err := b.bind(in, c); err != nil {
			return fmt.Errorf("input %.80q: %w", in.Name, err)
		}
	}
	if !named && next != width {
		return fmt.Errorf("the graph expects %d input values, but the schema has %d; list the columns "+
			"that the model does not read under ignore, or name the graph's inputs after columns",
			next, width)
	}
	return nil
}

// widthAt returns the number of values that a graph input reads from a row, if the input starts at
// index `at`.
func (b *builder) widthAt(at int, in onnxfile.Value) int {
	if len(in.Shape) > 0 && !slices.Contains(in.Shape[1:], onnxfile.DynamicDim) {
		room := maxIndices
		if chargeBudget(&room, in.Shape[1:]...) == nil {
			return size(in.Shape[1:])
		}
	}
	for _, c := range b.in.Columns {
		if c.At == at && len(b.graph.Inputs) > 1 {
			return c.Width
		}
	}
	return size(b.in.Shape) - at
}

// bind maps a graph input to the range of the input row that column c covers.
func (b *builder) bind(in onnxfile.Value, c Column) error {
	if len(in.Shape) == 0 || in.Shape[0] == 0 || in.Type == 0 || in.Type == onnxfile.String {
		return unsupported("an input that contains strings or has no batch axis")
	}
	rows, err := b.batchAxis(in)
	if err != nil {
		return err
	}
	shape, channelsFirst := b.shapeOf(in.Shape[1:], c.Width)
	if shape == nil || c.At+c.Width > size(b.in.Shape) {
		return fmt.Errorf("shape %v does not match the shape %v of the schema's features; check the "+
			"schema's columns or its image setting", in.Shape[1:], b.in.Shape)
	}
	v, err := b.viewOf(b.input, append([]int{1}, shape...), rows)
	if err != nil {
		return err
	}
	for i := range v.indices {
		v.indices[i] += int32(c.At)
	}
	if v, err = b.withCodes(v); err != nil {
		return err
	}
	v.float = in.Type.IsFloat()
	if channelsFirst {
		v, err = b.moveAxis(v, 3, 1)
	}
	b.values[in.Name] = v
	return err
}

// batchAxis records the batch size that a graph input declares, and returns the index of the
// input's batch axis. It returns noAxis if the batch size is fixed at 1.
func (b *builder) batchAxis(in onnxfile.Value) (axis int, err error) {
	batch := int64(in.Shape[0])
	if batch == onnxfile.DynamicDim {
		batch = dynamicBatch
	}
	if b.batch != 0 && b.batch != batch {
		return 0, unsupported("using different batch sizes for different inputs")
	}
	b.batch = batch
	if batch == 1 {
		return noAxis, nil
	}
	return 0, nil
}

// shapeOf checks that a graph input's declared shape matches the values that the input reads from a
// row. `declared` is the shape without the batch axis, and `width` is the number of values. It
// returns the shape with its axes ordered as the row stores them, or nil if there is no match.
func (b *builder) shapeOf(declared []int, width int) (shape []int, channelsFirst bool) {
	fits := func(shape ...int) bool {
		return size(shape) == width && slices.EqualFunc(declared, shape, func(want, have int) bool {
			return want == have || want == onnxfile.DynamicDim
		})
	}
	own := b.in.Shape
	switch image := len(own) == 3; {
	case image && fits(own[2], own[0], own[1]):
		return own, true
	case fits(own...):
		return own, false
	case image && fits(own[:2]...):
		return own[:2], false
	case fits(width):
		return []int{width}, false
	}
	room := width
	if len(own) == 1 && chargeBudget(&room, declared...) == nil && size(declared) == width {
		return append([]int{}, declared...), false
	}
	return nil, false
}
