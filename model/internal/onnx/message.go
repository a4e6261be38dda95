package onnx

import (
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// ONNX files are protocol buffers. This file encodes the few required messages by hand, because
// generated code for all of onnx.proto would be many times longer. The field numbers come from
// https://github.com/onnx/onnx/blob/v1.10.0/onnx/onnx.proto.

// message is an encoded protocol buffer message.
type message []byte

func (m *message) integer(field protowire.Number, v int64) {
	*m = protowire.AppendVarint(protowire.AppendTag(*m, field, protowire.VarintType), uint64(v))
}

func (m *message) float(field protowire.Number, v float32) {
	*m = protowire.AppendTag(*m, field, protowire.Fixed32Type)
	*m = protowire.AppendFixed32(*m, math.Float32bits(v))
}

// bytes appends a length-delimited field: bytes, a string or a nested message.
func (m *message) bytes(field protowire.Number, b []byte) {
	*m = protowire.AppendBytes(protowire.AppendTag(*m, field, protowire.BytesType), b)
}

func (m *message) text(field protowire.Number, s string) { m.bytes(field, []byte(s)) }

// Type is an element type, a value of TensorProto.DataType.
type Type int64

// The element types that exported graphs use.
const (
	Float  Type = 1
	Int8   Type = 3
	Int64  Type = 7
	String Type = 8
	Bool   Type = 9
)

// tensor encodes a TensorProto. `raw` holds the elements in little-endian order.
func tensor(name string, kind Type, shape []int, raw []byte) message {
	m := make(message, 0, len(raw)+len(name)+64)
	for _, d := range shape {
		m.integer(1, int64(d))
	}
	m.integer(2, int64(kind))
	m.text(8, name)
	m.bytes(9, raw)
	return m
}

// Attribute is an encoded AttributeProto, which is a named setting of an operator.
type Attribute message

func newAttribute(name string, kind int64) message {
	var m message
	m.text(1, name)
	m.integer(20, kind)
	return m
}

func FloatAttribute(name string, v float32) Attribute {
	m := newAttribute(name, 1)
	m.float(2, v)
	return Attribute(m)
}

func IntAttribute(name string, v int) Attribute {
	m := newAttribute(name, 2)
	m.integer(3, int64(v))
	return Attribute(m)
}

func tensorAttribute(name string, t message) Attribute {
	m := newAttribute(name, 4)
	m.bytes(5, t)
	return Attribute(m)
}

func IntsAttribute(name string, v ...int) Attribute {
	m := newAttribute(name, 7)
	for _, x := range v {
		m.integer(8, int64(x))
	}
	return Attribute(m)
}

func textsAttribute(name string, v []string) Attribute {
	m := newAttribute(name, 8)
	for _, x := range v {
		m.text(9, x)
	}
	return Attribute(m)
}

// Operator encodes a NodeProto for an operator with the given input and output names. `kind` is the
// operator's type, such as "Add".
func Operator(kind, domain string, in, out []string, attributes []Attribute) message {
	var m message
	for _, name := range in {
		m.text(1, name)
	}
	for _, name := range out {
		m.text(2, name)
	}
	m.text(3, out[0])
	m.text(4, kind)
	for _, a := range attributes {
		m.bytes(5, a)
	}
	if domain != "" {
		m.text(7, domain)
	}
	return m
}

// valueInfo encodes a ValueInfoProto, which declares the type and shape of a graph input, output or
// intermediate value. It prepends a dynamic batch axis to shape.
func valueInfo(name string, kind Type, shape []int) message {
	var dims, batch message
	batch.text(2, "batch")
	dims.bytes(1, batch)
	for _, d := range shape {
		var dim message
		dim.integer(1, int64(d))
		dims.bytes(1, dim)
	}
	var typed, whole, m message
	typed.integer(1, int64(kind))
	typed.bytes(2, dims)
	whole.bytes(1, typed)
	m.text(1, name)
	m.bytes(2, whole)
	return m
}

// opsetImport encodes an OperatorSetIdProto, which declares the opset version of a domain.
func opsetImport(domain string, version int64) message {
	var m message
	m.text(1, domain)
	m.integer(2, version)
	return m
}

// property encodes a metadata key and value as a StringStringEntryProto.
func property(key, value string) message {
	var m message
	m.text(1, key)
	m.text(2, value)
	return m
}

// repeated appends each message in list as an element of a repeated field.
func (m *message) repeated(field protowire.Number, list []message) {
	for _, x := range list {
		m.bytes(field, x)
	}
}
