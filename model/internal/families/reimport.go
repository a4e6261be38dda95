package families

import (
	"fmt"
	"math"
	"strings"

	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
	"choir.example/model/internal/onnxfile"
)

// verbatim is a marker interface for model families whose ONNX export does not rearrange tensors.
// Each tensor is stored under its own name, as a constant or in the metadata. Trailing zeros may be
// omitted.
type verbatim interface{ verbatim() }

func (importedForest) verbatim() {}
func (boostedTrees) verbatim()   {}

// ParamsIn extracts the parameters from an ONNX graph that Export wrote for this architecture. It
// dequantises int8 weights. It does not validate the rest of the graph.
func (c *Compiled) ParamsIn(g *onnxfile.Graph) ([]float32, error) {
	read := c.readPermuted
	if _, ok := c.Family.(verbatim); ok {
		read = c.readVerbatim
	}
	if !c.fitsIn(g) {
		return nil, fmt.Errorf("the graph has fewer than the expected %d parameters", c.Size)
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

// fitsIn reports whether the graph is large enough to contain the model's tensors. The check
// prevents a small file from causing a large allocation.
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
			return fmt.Errorf("tensor %s is missing or has the wrong shape", t.Name)
		}
		copy(params[t.Offset:], values)
	}
	return nil
}

// firstMarker is the bit pattern of the smallest normal float32. To trace where an ONNX export puts
// each parameter, readPermuted exports a dummy model in which parameter i has the bit pattern
// firstMarker+i.
const firstMarker = 1 << 23

// readPermuted reads the parameters from an ONNX graph g, in which the export may have transposed,
// reordered or padded the tensors.
//
// To find out where each parameter went, it exports a dummy model in which each parameter's value
// encodes its own index. The dummy graph then shows which parameter is at each position of g. This
// way, no layer has to implement the inverse of its export.
func (c *Compiled) readPermuted(g *onnxfile.Graph, params []float32) error {
	for i := range params {
		params[i] = math.Float32frombits(firstMarker + uint32(i))
	}
	marked, err := c.graphOf(params)
	if err != nil {
		return err
	}
	// The ONNX graph omits parameters that predictions do not use, such as item popularity in a
	// mix-counts layer. Clear params so that those parameters are 0.
	clear(params)
	axes := dequantisedAxes(g)
	for name, marks := range marked.Constants {
		// A name with a slash belongs to a layer's internal constant, not to a parameter.
		if strings.Contains(name, "/") {
			continue
		}
		values := valuesOf(g, name, axes[name])
		if len(values) != len(marks.Floats) {
			return fmt.Errorf("tensor %s is missing or has the wrong shape", name)
		}
		for i, mark := range marks.Floats {
			// An index that is out of range means that the value is padding, not a parameter.
			if at := math.Float32bits(mark) - firstMarker; at < uint32(len(params)) {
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

// dequantisedAxes maps the name of each int8 tensor to its quantisation axis. Each index along that
// axis has its own scale. Embedding tables are not in the map, because no ONNX operator dequantises
// a whole table. Their axis is 0.
func dequantisedAxes(g *onnxfile.Graph) map[string]int64 {
	axes := map[string]int64{}
	for _, n := range g.Nodes {
		if n.Op == "DequantizeLinear" && len(n.Inputs) > 0 {
			axes[n.Inputs[0]] = n.Int("axis", 0)
		}
	}
	return axes
}

// valuesOf returns the dequantised values of a constant. It returns nil if the constant is missing
// or its scales do not match its shape.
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
