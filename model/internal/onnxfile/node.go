package onnxfile

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// A Node is one application of an operator in a graph. An omitted optional input or output has the
// name "".
type Node struct {
	Op, Domain, Name string
	Inputs, Outputs  []string
	Attributes       map[string]Attribute
	Metadata         map[string]string // annotations written by the exporter
}

// A Kind is the type of an attribute, numbered as in onnx.proto.
type Kind int64

// The supported attribute kinds. For other kinds, such as graphs, only the Kind is read.
const (
	KindFloat   Kind = 1
	KindInt     Kind = 2
	KindString  Kind = 3
	KindTensor  Kind = 4
	KindFloats  Kind = 6
	KindInts    Kind = 7
	KindStrings Kind = 8
)

// An Attribute is a named setting of a node. A single number or string is stored as a list with one
// element.
type Attribute struct {
	Kind    Kind
	Floats  []float32
	Ints    []int64
	Strings []string
	Tensor  *Tensor
}

// Has reports whether the node has the named attribute. Getters such as Int and Floats treat an
// attribute of the wrong kind as absent, so callers should check the kinds first.
func (n *Node) Has(name string) bool { return n.Attributes[name].Kind != 0 }

// Int returns the named integer attribute. If the attribute is not set, it returns the default
// value (`absent`).
func (n *Node) Int(name string, absent int64) int64 {
	return first(n.get(name, KindInt).Ints, absent)
}

// Float returns the named float attribute. If the attribute is not set, it returns the default
// value (`absent`).
func (n *Node) Float(name string, absent float32) float32 {
	return first(n.get(name, KindFloat).Floats, absent)
}

// Text returns the named string attribute. If the attribute is not set, it returns the default
// value (`absent`).
func (n *Node) Text(name, absent string) string {
	return first(n.get(name, KindString).Strings, absent)
}

// Ints returns the named integer list attribute, or nil if it is not set.
func (n *Node) Ints(name string) []int64 { return n.get(name, KindInts).Ints }

// Floats returns the named float list attribute, or nil if it is not set.
func (n *Node) Floats(name string) []float32 { return n.get(name, KindFloats).Floats }

// Strings returns the named string list attribute, or nil if it is not set.
func (n *Node) Strings(name string) []string { return n.get(name, KindStrings).Strings }

// Tensor returns the named tensor attribute, or nil if it is not set.
func (n *Node) Tensor(name string) *Tensor { return n.get(name, KindTensor).Tensor }

func (n *Node) get(name string, kind Kind) Attribute {
	if a := n.Attributes[name]; a.Kind == kind {
		return a
	}
	return Attribute{}
}

func first[T any](list []T, absent T) T {
	if len(list) == 0 {
		return absent
	}
	return list[0]
}

// constant returns the value of a Constant node, and nil for other nodes.
func (n *Node) constant() *Tensor {
	if n.Op != "Constant" || n.Domain != "" || len(n.Outputs) != 1 || len(n.Attributes) != 1 {
		return nil
	}
	switch ints, floats := n.Ints("value_ints"), n.Floats("value_floats"); {
	case n.Attributes["value_int"].Kind == KindInt:
		return &Tensor{Type: Int64, Ints: []int64{n.Int("value_int", 0)}}
	case n.Attributes["value_float"].Kind == KindFloat:
		return &Tensor{Type: Float, Floats: []float32{n.Float("value_float", 0)}}
	case n.Attributes["value_ints"].Kind == KindInts:
		return &Tensor{Type: Int64, Shape: []int{len(ints)}, Ints: ints}
	case n.Attributes["value_floats"].Kind == KindFloats:
		return &Tensor{Type: Float, Shape: []int{len(floats)}, Floats: floats}
	}
	return n.Tensor("value")
}

func (r *reader) node(b []byte) Node {
	n := Node{Attributes: map[string]Attribute{}, Metadata: map[string]string{}}
	for f := range r.message("NodeProto", b) {
		switch f.number {
		case 1:
			n.Inputs = append(n.Inputs, r.string(f))
		case 2:
			n.Outputs = append(n.Outputs, r.string(f))
		case 3:
			n.Name = r.string(f)
		case 4:
			n.Op = r.string(f)
		case 5:
			name, a := r.attribute(r.bytes(f))
			if n.Has(name) || a.Kind == 0 {
				r.fail(fmt.Errorf("attribute %.80q: %w", name, errMalformed))
			}
			n.Attributes[name] = a
		case 7:
			n.Domain = r.domain(f)
		case 9:
			key, value := r.entry(r.bytes(f))
			n.Metadata[key] = value
		}
		r.checkCount(len(n.Inputs)+len(n.Outputs)+len(n.Attributes)+len(n.Metadata),
			"inputs, outputs and attributes in one graph node")
	}
	if n.Op == "" || len(n.Outputs) == 0 {
		r.fail(errMalformed)
	}
	return n
}

func (r *reader) attribute(b []byte) (name string, a Attribute) {
	r.reserve(32)
	var floats []byte
	for f := range r.message("AttributeProto", b) {
		switch f.number {
		case 1:
			name = r.string(f)
		case 2, 7:
			floats = r.fixed(floats, f, protowire.Fixed32Type)
		case 3, 8:
			a.Ints = r.ints(a.Ints, f)
		case 4, 9:
			a.Strings = append(a.Strings, r.string(f))
		case 5:
			_, a.Tensor = r.tensor(r.bytes(f))
		case 20:
			a.Kind = Kind(r.int(f))
		}
	}
	a.Floats = decode(floats, 4, float32Of)
	// Some exporters omit the value of a scalar attribute if it is zero.
	switch {
	case a.Kind <= KindString && len(a.Floats)+len(a.Ints)+len(a.Strings) > 1,
		a.Kind == KindTensor && a.Tensor == nil:
		r.fail(errMalformed)
	case a.Kind == KindFloat && len(a.Floats) == 0:
		a.Floats = []float32{0}
	case a.Kind == KindInt && len(a.Ints) == 0:
		a.Ints = []int64{0}
	case a.Kind == KindString && len(a.Strings) == 0:
		a.Strings = []string{""}
	}
	return name, a
}
