package onnxfile

import (
	"fmt"
	"iter"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// A field is one field of a protobuf message.
type field struct {
	number protowire.Number
	kind   protowire.Type
	data   []byte // the encoded value; for length-delimited fields, without the length prefix
}

// fields iterates over the fields of a message. It stops at the first error.
func (r *reader) fields(b []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		for len(b) > 0 && r.err == nil {
			number, kind, tag := protowire.ConsumeTag(b)
			if tag < 0 || kind == protowire.StartGroupType {
				r.fail(errMalformed)
				return
			}
			size := protowire.ConsumeFieldValue(number, kind, b[tag:])
			if size < 0 {
				r.fail(errMalformed)
				return
			}
			f := field{number, kind, b[tag : tag+size]}
			if kind == protowire.BytesType {
				f.data, _ = protowire.ConsumeBytes(f.data)
			}
			b = b[tag+size:]
			if !yield(f) {
				return
			}
		}
	}
}

// knownFields lists the protobuf field numbers that ONNX 1.24 defines for its main message types.
var knownFields = map[string][]protowire.Number{
	"ModelProto":     {1, 2, 3, 4, 5, 6, 7, 8, 14, 20, 25, 26},
	"GraphProto":     {1, 2, 5, 10, 11, 12, 13, 14, 15, 16},
	"NodeProto":      {1, 2, 3, 4, 5, 6, 7, 8, 9, 10},
	"AttributeProto": {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 13, 14, 15, 20, 21, 22, 23},
	"TensorProto":    {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 16},
}

// message iterates over the fields of the protobuf message b, whose type name must be a key of
// knownFields. It skips fields that are not listed there, and records them in r.unknown.
func (r *reader) message(name string, b []byte) iter.Seq[field] {
	return func(yield func(field) bool) {
		known := knownFields[name]
		for f := range r.fields(b) {
			if !slices.Contains(known, f.number) {
				r.unknown.Add(fmt.Sprintf("%s.%d", name, f.number))
			} else if !yield(f) {
				return
			}
		}
	}
}

// child returns the nested message in the given field of b, or nil if the field is absent.
func (r *reader) child(b []byte, number protowire.Number) (child []byte) {
	for f := range r.fields(b) {
		if f.number == number {
			child = r.bytes(f)
		}
	}
	return child
}

func (r *reader) bytes(f field) []byte {
	if f.kind != protowire.BytesType {
		r.fail(errMalformed)
		return nil
	}
	return f.data
}

func (r *reader) string(f field) string {
	r.reserve(2)
	return string(r.bytes(f))
}

func (r *reader) int(f field) int64 {
	if f.kind != protowire.VarintType {
		r.fail(errMalformed)
	}
	n, _ := protowire.ConsumeVarint(f.data)
	return int64(n)
}

// reserve counts n more list elements against the per-file limit, which bounds memory use. It
// records an error if the limit is exceeded, and reports whether reading can continue.
func (r *reader) reserve(n int) bool {
	if r.listBudget -= n; r.listBudget < 0 {
		r.fail(errTooLarge)
	}
	return r.err == nil
}

// ints appends the integers of a repeated field, packed or not.
func (r *reader) ints(list []int64, f field) []int64 {
	if f.kind != protowire.VarintType && f.kind != protowire.BytesType {
		r.fail(errMalformed)
	}
	for b := f.data; len(b) > 0 && r.reserve(1); {
		n, size := protowire.ConsumeVarint(b)
		if size < 0 {
			r.fail(errMalformed)
			break
		}
		list, b = append(list, int64(n)), b[size:]
	}
	return list
}

// fixed appends the raw bytes of a repeated floating-point field, packed or not. kind is the wire
// type of one element.
func (r *reader) fixed(list []byte, f field, kind protowire.Type) []byte {
	if f.kind != kind && f.kind != protowire.BytesType || len(f.data)%4 != 0 {
		r.fail(errMalformed)
		return list
	}
	return append(list, f.data...)
}
