package csource

import (
	"slices"
	"strings"

	"choir.example/model"
)

// layer is a layer with all that its C text needs.
type layer struct {
	model.LayerSpec
	in      []vector
	outputs int
	// in order; a float32 model has only Floats, in the order of memory
	tensors []model.Int8Tensor
}

// layerKinds has a function for each kind of layer, which adds it and returns its output. The
// layer's activation is not its concern.
var layerKinds = map[string]func(p *program, l layer) vector{
	"activation": (*program).concat, // a copy, since others may read the input
	"add":        func(p *program, l layer) vector { return p.elementwise(l, "add") },
	"channels":   (*program).selection,
	"concat":     (*program).concat,
	"dense":      (*program).dense,
	"dropout":    unchanged,
	"embedding":  (*program).embedding,
	"flatten":    unchanged,
	"layernorm":  func(p *program, l layer) vector { return p.affine(l, "layernorm") },
	"multiply":   func(p *program, l layer) vector { return p.elementwise(l, "multiply") },
	"scale":      func(p *program, l layer) vector { return p.affine(l, "scale") },
	"select":     (*program).selection,
}

// anyShape lists the kinds that may read several axes.
var anyShape = []string{"activation", "add", "dropout", "flatten"}

// network adds the layers of a neural network.
func (p *program) network(m *model.Model, x vector) (y vector, _ error) {
	values, axes, tensors := map[string]vector{"input": x}, map[string]int{}, tensorsOf(m)
	for i, info := range m.Network.Layers() {
		l := layer{LayerSpec: m.Network.Spec().Layers[i], outputs: 1}
		add, ok := layerKinds[l.Kind]
		for _, from := range info.From {
			l.in = append(l.in, values[from])
			ok = ok && (axes[from] <= 1 || slices.Contains(anyShape, l.Kind))
		}
		if !ok {
			return y, unsupported("layer %s of kind %s has no C form here", info.Name, l.Kind)
		}
		for _, n := range info.Output {
			l.outputs *= n
		}
		for left := info.Parameters; left > 0; tensors = tensors[1:] {
			l.tensors = append(l.tensors, tensors[0])
			left -= len(tensors[0].Floats) + len(tensors[0].Weights)
		}
		p.do("/* %s */", quoted(info.Name))
		y = add(p, l)
		if l.Activation != "" {
			p.do("for (long i = 0; i < %[1]d; i++) %[2]s[i] = $act_%[3]s(%[2]s[i]);", y.len, y.name,
				strings.ReplaceAll(l.Activation, "-", "_"))
			y.zero = nil
		}
		values[info.Name], axes[info.Name] = y, len(info.Output)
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

func unchanged(_ *program, l layer) vector { return l.in[0] }

// appendTo copies a part of x behind those that y has got so far.
func (p *program) appendTo(y *vector, x vector, from, to int) {
	p.do("$copy(%s + %d, %s + %d, %d);", y.name, len(y.zero), x.name, from, to-from)
	for i := from; i < to; i++ {
		y.zero = append(y.zero, x.isZero(i))
	}
}

func (p *program) concat(l layer) vector {
	y := p.vector(l.outputs)
	for _, x := range l.in {
		p.appendTo(&y, x, 0, x.len)
	}
	return y
}

func (p *program) selection(l layer) vector {
	y := p.vector(l.outputs)
	for _, span := range l.Spans {
		p.appendTo(&y, l.in[0], span[0], span[1])
	}
	return y
}

func (p *program) elementwise(l layer, routine string) vector {
	y := p.vector(l.outputs)
	p.do("$copy(%s, %s, %d);", y.name, l.in[0].name, y.len)
	for _, x := range l.in[1:] {
		p.do("$%s(%s, %s, %d);", routine, y.name, x.name, y.len)
	}
	return y
}

// affine adds a layer that has a factor and a bias for each value.
func (p *program) affine(l layer, routine string) vector {
	y := p.vector(l.outputs)
	p.do("$%s(%s, %s, %d, %s, %s);", routine, y.name, l.in[0].name, y.len,
		p.floats(l.tensors[0].Floats), p.floats(l.tensors[1].Floats))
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
		p.do("$%s(%s + %d, %s[%d], %d, %d, %s);", routine, y.name, i*l.Dim, l.in[0].name, column,
			l.Rows[k], l.Dim, tables[k])
	}
	return y
}
