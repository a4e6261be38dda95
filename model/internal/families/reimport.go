package families

import (
	"fmt"
	"math"
	"strings"

	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
	"choir.example/model/internal/onnxfile"
)

// verbatim is a family whose graphs hold each tensor as it is in memory, under its name: as a
// constant, or kept in the metadata. Zeros at its end may be left out.
type verbatim interface{ verbatim() }

func (importedForest) verbatim() {}
func (boostedTrees) verbatim()   {}

// ParamsIn returns the parameters in a graph that Export has written for this architecture. Those
// of an int8 graph are dequantised. It does not check the rest of the graph.
func (c *Compiled) ParamsIn(g *onnxfile.Graph) ([]float32, error) {
	read := c.readPermuted
	if _, ok := c.Family.(verbatim); ok {
		read = c.readVerbatim
	}
	if !c.fitsIn(g) {
		return nil, fmt.Errorf("it has fewer than %d parameters", c.Size)
	}
	params := make([]float32, c.Size)
	if err := read(g, params); err != nil {
		return nil, err
	}
	if i := flat.IndexNonFinite(params); i >= 0 {
		return nil, fmt.Errorf("%s is %v", c.Tensors.Parameter(i), params[i])
	}
	return params, nil
}

// fitsIn reports whether a graph has room for the tensors, so that small files stay cheap.
func (c *Compiled) fitsIn(g *onnxfile.Graph) bool {
	room := 0
	for _, t := range g.Constants {
		room += t.Len()
	}
	for _, text := range g.Metadata {
		room += len(text)
	}
	for _, t := range c.Tensors {
		if !t.Grows {
			room -= t.Len()
		}
	}
	return room >= 0
}

func (c *Compiled) readVerbatim(g *onnxfile.Graph, params []float32) error {
	for _, t := range c.Tensors {
		values := onnx.FromMetadata(g.Metadata, t.Name)
		if constant := g.Constants[t.Name]; constant != nil {
			values = constant.Floats
		}
		if len(values) == 0 || len(values) > t.Len() {
			return fmt.Errorf("tensor %s is missing, or has another shape", t.Name)
		}
		copy(params[t.Offset:], values)
	}
	return nil
}

// firstMarker has the bits of the smallest normal float32.
const firstMarker = 1 << 23

// readPermuted reads tensors that layers have transposed, reordered or padded. It exports
// parameters whose bits are their own indices, and sees where they land. So no layer needs an
// inverse.
func (c *Compiled) readPermuted(g *onnxfile.Graph, params []float32) error {
	for i := range params {
		params[i] = math.Float32frombits(firstMarker + uint32(i))
	}
	marked, err := c.graphOf(params)
	if err != nil {
		return err
	}
	clear(params) // a graph lacks what no answer depends on: the popularity in mix-counts
	axes := dequantisedAxes(g)
	for name, marks := range marked.Constants {
		if strings.Contains(name, "/") { // an inner constant of a layer
			continue
		}
		values := valuesOf(g, name, axes[name])
		if len(values) != len(marks.Floats) {
			return fmt.Errorf("tensor %s is missing, or has another shape", name)
		}
		for i, mark := range marks.Floats {
			if at := math.Float32bits(mark) - firstMarker; at < uint32(len(params)) { // not padding
				params[at] = values[i]
			}
		}
	}
	return nil
}

func (c *Compiled) graphOf(params []float32) (*onnxfile.Graph, error) {
	e, err := c.Export(params, nil)
	if err != nil {
		return nil, err
	}
	file, err := e.Network("")
	if err != nil {
		return nil, err
	}
	return onnxfile.Read(file, nil)
}

// dequantisedAxes returns the axis along which each int8 tensor has its scales. For embedding
// tables, which no node dequantises as a whole, it is 0.
func dequantisedAxes(g *onnxfile.Graph) map[string]int64 {
	axes := map[string]int64{}
	for _, n := range g.Nodes {
		if n.Op == "DequantizeLinear" && len(n.Inputs) > 0 {
			axes[n.Inputs[0]] = n.Int("axis", 0)
		}
	}
	return axes
}

// valuesOf returns the values of a constant, or nil if it is missing or its scales do not fit.
func valuesOf(g *onnxfile.Graph, name string, axis int64) []float32 {
	switch t := g.Constants[name]; {
	case t == nil:
		return nil
	case t.Type == onnxfile.Int8:
		return t.Dequantised(g.Constants[name+onnx.Scales], axis)
	default:
		return t.Floats
	}
}
