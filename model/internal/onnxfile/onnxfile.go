// Package onnxfile parses ONNX files. Read returns the graph with its constants, including those
// stored in external data files. The package does not interpret operators; package importer does
// that.
//
// Files are untrusted input, so every declared size is checked against the available bytes before
// memory is allocated. The field numbers come from
// https://github.com/onnx/onnx/blob/main/onnx/onnx.proto.
package onnxfile

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"choir.example/internal/modelimport"
)

const (
	// MaxBytes is the maximum combined size of an ONNX file and its external data.
	MaxBytes = 512 << 20

	// maxEntries is the maximum number of nodes, constants, inputs or outputs in a graph. It is
	// also the maximum number of inputs of one node.
	maxEntries = 1 << 16
	// maxList is the maximum number of integers and strings in a file's lists. The limit on the
	// file size is not enough, because a decoded element can be eight times as large as its
	// encoding.
	maxList = 1 << 26
	maxRank = 16
)

// DynamicDim marks an axis whose length is not fixed in the file, such as the batch axis.
const DynamicDim = -1

// A Graph is the content of an ONNX file. Callers must not change it.
type Graph struct {
	Producer  string // the program that wrote the file
	IRVersion int64  // version of the ONNX file format
	Metadata  map[string]string
	Opsets    map[string]int64 // opset version by domain; "" is the standard domain
	Inputs    []Value          // excludes inputs that have an initialiser
	Outputs   []Value
	Nodes     []Node             // in the file's order, without Constant nodes
	Constants map[string]*Tensor // initialisers, and the outputs of Constant nodes

	// UnknownFields lists the protobuf fields in the file that this parser does not recognise.
	UnknownFields modelimport.UnknownKeys
}

// A Value is an input or an output of a graph.
type Value struct {
	Name  string
	Type  Type  // 0 if the value is not a tensor
	Shape []int // nil if the file declares no shape; may contain DynamicDim
}

var errMalformed = errors.New("the file is damaged or is not an ONNX file; export the model again")

var errTooLarge = fmt.Errorf("the model is too large: choir reads up to %d MiB; distil a student "+
	"from its predictions with --teacher-outputs", MaxBytes>>20)

// A reader decodes an ONNX file and records the first error. After an error, it treats every
// message as empty.
type reader struct {
	err            error
	dir            fs.FS
	externalBudget int64 // bytes of external data that may still be read
	// number of list elements (integers and strings) that may still be read
	listBudget   int
	externalRead map[string]int64 // bytes read so far from each external data file
	unknown      modelimport.UnknownKeys
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// Read decodes an ONNX file. External data is read from dir, the directory that contains the file;
// if dir is nil, external data is rejected. Pass the FS of an os.Root, so that symbolic links
// cannot escape the directory.
func Read(file []byte, dir fs.FS) (*Graph, error) {
	r := &reader{dir: dir, externalBudget: MaxBytes - int64(len(file)), listBudget: maxList,
		externalRead: map[string]int64{}}
	if r.externalBudget < 0 {
		r.fail(errTooLarge)
	}
	g := r.model(file)
	if r.err != nil {
		return nil, fmt.Errorf("read ONNX file: %w", r.err)
	}
	g.UnknownFields = r.unknown
	return g, nil
}

func (r *reader) model(b []byte) *Graph {
	g := &Graph{Metadata: map[string]string{}, Opsets: map[string]int64{},
		Constants: map[string]*Tensor{}}
	for f := range r.message("ModelProto", b) {
		switch f.number {
		case 1:
			g.IRVersion = r.int(f)
		case 2:
			g.Producer = r.string(f)
		case 7: // protobuf semantics: a second graph field is merged into the first
			r.graph(g, r.bytes(f))
		case 8:
			r.opset(g, r.bytes(f))
		case 14:
			key, value := r.entry(r.bytes(f))
			g.Metadata[key] = value
		}
		r.checkCount(len(g.Opsets)+len(g.Metadata), "properties")
	}
	g.Inputs = slices.DeleteFunc(g.Inputs, func(in Value) bool { return g.Constants[in.Name] != nil })
	if len(g.Opsets) == 0 || len(g.Outputs) == 0 {
		r.fail(errMalformed)
	}
	return g
}

func (r *reader) checkCount(n int, what string) {
	if n > maxEntries {
		r.fail(fmt.Errorf("the file has more than %d %s; export a smaller model", maxEntries, what))
	}
}

func (r *reader) opset(g *Graph, b []byte) {
	var domain string
	var version int64
	for f := range r.fields(b) {
		switch f.number {
		case 1:
			domain = r.domain(f)
		case 2:
			version = r.int(f)
		}
	}
	g.Opsets[domain] = max(version, g.Opsets[domain])
}

func (r *reader) domain(f field) string {
	if name := r.string(f); name != "ai.onnx" {
		return name
	}
	return ""
}

func (r *reader) entry(b []byte) (key, value string) {
	for f := range r.fields(b) {
		switch f.number {
		case 1:
			key = r.string(f)
		case 2:
			value = r.string(f)
		}
	}
	return key, value
}

func (r *reader) graph(g *Graph, b []byte) {
	for f := range r.message("GraphProto", b) {
		switch f.number {
		case 1:
			r.add(g, r.node(r.bytes(f)))
		case 5:
			name, t := r.tensor(r.bytes(f))
			r.constant(g, name, t)
		case 11:
			g.Inputs = append(g.Inputs, r.value(r.bytes(f)))
		case 12:
			g.Outputs = append(g.Outputs, r.value(r.bytes(f)))
		case 15:
			r.fail(errors.New("sparse constants are not supported; export the model with dense constants"))
		}
		r.checkCount(len(g.Nodes)+len(g.Constants)+len(g.Inputs)+len(g.Outputs), "nodes and tensors")
	}
}

func (r *reader) add(g *Graph, n Node) {
	if t := n.constant(); t != nil {
		r.constant(g, n.Outputs[0], t)
	} else {
		g.Nodes = append(g.Nodes, n)
	}
}

func (r *reader) constant(g *Graph, name string, t *Tensor) {
	if name == "" || g.Constants[name] != nil {
		r.fail(fmt.Errorf("constant %.80q: %w", name, errMalformed))
	}
	g.Constants[name] = t
}

func (r *reader) value(b []byte) Value {
	var v Value
	for f := range r.fields(b) {
		if f.number == 1 {
			v.Name = r.string(f)
		}
	}
	// Read the nested protobuf message type.tensor_type, which holds the element type and the
	// shape.
	for f := range r.fields(r.child(r.child(b, 2), 1)) {
		switch f.number {
		case 1:
			v.Type = Type(r.int(f))
		case 2:
			v.Shape = r.shape(r.bytes(f))
		}
	}
	return v
}

func (r *reader) shape(b []byte) []int {
	shape := []int{}
	for axis := range r.fields(b) {
		length := DynamicDim
		for f := range r.fields(r.bytes(axis)) {
			if f.number == 1 && r.int(f) >= 0 {
				length = r.checkDim(r.int(f))
			}
		}
		if shape = append(shape, length); len(shape) > maxRank {
			r.fail(errMalformed)
		}
	}
	return shape
}

// checkDim returns n if it is a valid axis length. Otherwise it records an error and returns 0.
func (r *reader) checkDim(n int64) int {
	switch {
	case n < 0:
		r.fail(errMalformed)
	case n > MaxBytes:
		r.fail(errTooLarge)
	default:
		return int(n)
	}
	return 0
}
