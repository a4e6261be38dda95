package csource

import (
	"fmt"
	"strings"

	"choir.example/model"
	"choir.example/model/internal/nn"
)

// layer holds everything that is needed to generate the C code of a layer.
type layer struct {
	model.LayerSpec
	in      []vector
	shapes  [][]int // input shapes
	outputs int
	// The layer's tensors, in order. In a float32 model, each tensor has only its Floats field set,
	// with the values in the same order as in the model's parameters.
	tensors []model.Int8Tensor
}

// layerKinds maps each kind of layer to a function that emits the layer's code and returns its
// output. The caller emits the activation.
var layerKinds = map[string]func(p *program, l layer) vector{
	// An activation layer starts by copying its input, because other layers may read the original.
	// Concatenating a single input makes that copy. The activation is then applied to the copy.
	"activation": (*program).concat,
	"add":        func(p *program, l layer) vector { return p.elementwise(l, "add") },
	"channels":   (*program).selection,
	"concat":     (*program).concat,
	"dense":      (*program).dense,
	"dot":        (*program).dot,
	"gather":     (*program).gather,
	"sum":        (*program).sum,
	"where":      (*program).where,
	"dropout":    identityLayer,
	"embedding":  (*program).embedding,
	"flatten":    identityLayer,
	"layernorm":  func(p *program, l layer) vector { return p.affine(l, "layernorm") },
	"multiply":   func(p *program, l layer) vector { return p.elementwise(l, "multiply") },
	"scale":      func(p *program, l layer) vector { return p.affine(l, "scale") },
	"select":     (*program).selection,
}

// channels returns the length of the last axis of input i.
func (l layer) channels(i int) int { return l.shapes[i][len(l.shapes[i])-1] }

// forEachPosition divides the vectors y and x into the given number of equal slices, and emits C
// code that processes each pair of slices. The callback is called once, and emits the code for one
// pair. If there are several pairs, that code is wrapped in a C loop.
func (p *program) forEachPosition(positions int, y, x vector, add func(y, x vector)) {
	if positions == 1 {
		add(y, x)
		return
	}
	part := func(v vector) vector {
		return vector{name: fmt.Sprintf("%s + at * %d", v.name, v.len/positions), len: v.len / positions}
	}
	p.emit("for (long at = 0; at < %d; at++)", positions)
	add(part(y), part(x))
}

// network emits the layers of a neural network.
func (p *program) network(m *model.Model, x vector) (y vector, _ error) {
	values, tensors := map[string]vector{"input": x}, tensorsOf(m)
	shapes := map[string][]int{"input": m.Network.Spec().Input}
	for i, info := range m.Network.Layers() {
		l := layer{LayerSpec: m.Network.Spec().Layers[i], outputs: 1}
		add, ok := layerKinds[l.Kind]
		for _, from := range info.From {
			l.in, l.shapes = append(l.in, values[from]), append(l.shapes, shapes[from])
		}
		if !ok {
			return y, unsupported("layer %s of kind %s cannot be exported to C", info.Name, l.Kind)
		}
		for _, n := range info.Output {
			l.outputs *= n
		}
		for left := info.Parameters; left > 0; tensors = tensors[1:] {
			l.tensors = append(l.tensors, tensors[0])
			left -= len(tensors[0].Floats) + len(tensors[0].Weights)
		}
		p.emit("/* %s */", quoted(info.Name))
		y = add(p, l)
		if l.Activation != "" {
			p.emit("for (long i = 0; i < %[1]d; i++) %[2]s[i] = $act_%[3]s(%[2]s[i]);", y.len, y.name,
				strings.ReplaceAll(l.Activation, "-", "_"))
			y.zero = nil
		}
		values[info.Name], shapes[info.Name] = y, info.Output
	}
	return y, nil
}

func tensorsOf(m *model.Model) (all []model.Int8Tensor) {
	if m.Quantised != nil {
		return m.Quantised
	}
	for _, t := range m.Network.Tensors() {
		all = append(all, model.Int8Tensor{Floats: m.Params[t.Offset:][:t.Len()]})
	}
	return all
}

func identityLayer(_ *program, l layer) vector { return l.in[0] }

// appendTo emits code that copies x[from:to] into y, after the values that were already appended.
func (p *program) appendTo(y *vector, x vector, from, to int) {
	p.emit("$copy(%s + %d, %s + %d, %d);", y.name, len(y.zero), x.name, from, to-from)
	for i := from; i < to; i++ {
		y.zero = append(y.zero, x.isZero(i))
	}
}

func (p *program) concat(l layer) vector {
	y := p.vector(l.outputs)
	positions := l.in[0].len / l.channels(0)
	if len(l.in) == 1 {
		positions = 1
	}
	for at := range positions {
		for _, x := range l.in {
			p.appendTo(&y, x, at*(x.len/positions), (at+1)*(x.len/positions))
		}
	}
	return y
}

func (p *program) selection(l layer) vector {
	y := p.vector(l.outputs)
	for at := 0; at < l.in[0].len; at += l.channels(0) {
		for _, span := range l.Spans {
			p.appendTo(&y, l.in[0], at+span[0], at+span[1])
		}
	}
	return y
}

func (p *program) elementwise(l layer, routine string) vector {
	y := p.vector(l.outputs)
	p.emit("$copy(%s, %s, %d);", y.name, l.in[0].name, y.len)
	for _, x := range l.in[1:] {
		// If x is shorter than y, broadcast it: apply x to each consecutive slice of y.
		p.forEachPosition(y.len/x.len, y, y, func(y, _ vector) {
			p.emit("$%s(%s, %s, %d);", routine, y.name, x.name, y.len)
		})
	}
	return y
}

// affine emits a layer that has a scale factor and a bias for each value.
func (p *program) affine(l layer, routine string) vector {
	y := p.vector(l.outputs)
	p.forEachPosition(y.len/l.channels(0), y, l.in[0], func(y, x vector) {
		p.emit("$%s(%s, %s, %d, %s, %s);", routine, y.name, x.name, y.len,
			p.floats(l.tensors[0].Floats), p.floats(l.tensors[1].Floats))
	})
	return y
}

func (p *program) gather(l layer) vector {
	y := p.vector(l.outputs)
	p.emit("for (long i = 0; i < %d; i++) %s[i] = %s[%s[i]];", y.len, y.name, l.in[0].name,
		indices(p, nn.IndicesOf(l.Runs)))
	return y
}

func (p *program) sum(l layer) vector {
	y := p.zeros(l.outputs)
	p.emit("for (long i = 0; i < %d; i++) %s[i / %d] += %s[i];", l.in[0].len, y.name, l.channels(0),
		l.in[0].name)
	return y
}

func (p *program) dot(l layer) vector {
	y := p.vector(l.outputs)
	p.emit("$dots(%s, %d, %s, %d, %s, %d, %d);", y.name, y.len, l.in[0].name, l.shapes[0][1],
		l.in[1].name, l.shapes[1][1], l.channels(0))
	return y
}

func (p *program) where(l layer) vector {
	y := p.vector(l.outputs)
	p.emit("for (long i = 0; i < %d; i++) %s[i] = %s[i] > 0 ? %s[i] : %s[i];", y.len, y.name,
		l.in[0].name, l.in[1].name, l.in[2].name)
	return y
}

func (p *program) embedding(l layer) vector {
	y, tables := p.zeros(l.outputs), make([]string, len(l.tensors))
	routine := "embed"
	for k, t := range l.tensors {
		if t.Weights == nil {
			tables[k] = p.floats(t.Floats)
		} else {
			routine, tables[k] = "embed_int8", p.int8s(t.Weights)+", "+p.floats(t.Scales)
		}
	}
	for i := range l.outputs / l.Dim {
		column, k := i, min(i, len(tables)-1)
		if l.Columns != nil {
			column = l.Columns[i]
		}
		p.emit("$%s(%s + %d, %s[%d], %d, %d, %s);", routine, y.name, i*l.Dim, l.in[0].name, column,
			l.Rows[k], l.Dim, tables[k])
	}
	return y
}
