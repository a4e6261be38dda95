package flat

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/encoding/raw"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/kernel"
)

// A model file stores either all tensors as float32, or the weights as int8. In an int8 file, each
// weight tensor has a companion tensor of scales, plus a mask if it is sparse, and all other
// tensors stay float32. Weight tensors are stored with the output axis first, as in other
// frameworks.

// Encode returns the model as a safetensors file. The file holds the quantised tensors if they are
// not nil, and the float32 params otherwise. Encode makes no copy of the parameters other than the
// file itself.
func (l Layout) Encode(
	description string, params []float32, quantised []Int8Tensor,
) ([]byte, error) {
	ts := l.untransposed(params, quantised)
	file, err := safetensors.Encode(description, ts, l.Frozen().Names()...)
	if err != nil || quantised != nil {
		return file, err
	}
	bodies, end := map[string][]byte{}, len(file)
	// safetensors.Encode has sorted ts into file order, so each tensor's data can be located by
	// walking backwards from the end of the file.
	for _, t := range slices.Backward(ts) {
		bodies[t.Name], end = file[end-len(t.Body):end], end-len(t.Body)
	}
	for _, t := range l {
		if t.Weight && !t.Grows {
			transpose(raw.Floats(bodies[t.Name]), params[t.Offset:][:t.Len()], t.Len()/t.Outputs())
		}
	}
	return file, nil
}

// untransposed returns the tensors that Encode writes to a file, before their weights are
// transposed. The tensors share memory with the arguments, so float32 weights still have the input
// axis first. The file needs the output axis first.
func (l Layout) untransposed(params []float32, quantised []Int8Tensor) []safetensors.Tensor {
	var ts []safetensors.Tensor
	for i, t := range l {
		switch {
		case t.Grows:
			used := TrimTrailingZeros(params[t.Offset:][:t.Len()])
			ts = append(ts, storedTensor(t.Name, "F32", []int{len(used)}, raw.Bytes(used)))
		case quantised == nil:
			ts = append(ts, storedTensor(t.Name, "F32", FileShape(t),
				raw.Bytes(params[t.Offset:][:t.Len()])))
		case t.numScales() > 0:
			ts = append(ts, quantised[i].fileTensors(t)...)
		default:
			ts = append(ts, storedTensor(t.Name, "F32", FileShape(t), raw.Bytes(quantised[i].Floats)))
		}
	}
	return ts
}

// TrimTrailingZeros returns x without its trailing zeros. It keeps at least one element, because
// some readers reject empty tensors.
func TrimTrailingZeros(x []float32) []float32 {
	const block = 1024
	for len(x) > block && raw.IsZero(x[len(x)-block:]) {
		x = x[:len(x)-block]
	}
	for len(x) > 1 && math.Float32bits(x[len(x)-1]) == 0 {
		x = x[:len(x)-1]
	}
	return x
}

// fileTensors returns the file tensors that store t in int8: the scales, the weights and, if they
// are stored sparsely, the mask.
func (q Int8Tensor) fileTensors(t Tensor) []safetensors.Tensor {
	scales := storedTensor(t.auxName("scale"), "F32", []int{t.numScales()}, raw.Bytes(q.Scales))
	if q.Sparse {
		if kept, mask := PackSparse(q.Weights); sparseIsSmaller(len(kept), t.Len()) {
			return []safetensors.Tensor{scales, storedTensor(t.Name, "I8", []int{len(kept)}, kept),
				storedTensor(t.auxName("mask"), "U8", []int{len(mask)}, mask)}
		}
	}
	return []safetensors.Tensor{scales, storedTensor(t.Name, "I8", FileShape(t), raw.Bytes(q.Weights))}
}

// FromFile reads the network's parameters from the tensors of a file. It returns them in `params`
// for a float32 file, and in `quantised` for an int8 file. The file must contain exactly the
// tensors of the layout.
func (l Layout) FromFile(
	file map[string]safetensors.Tensor,
) (params []float32, quantised []Int8Tensor, err error) {
	i := slices.IndexFunc(l, func(t Tensor) bool { return t.numScales() > 0 })
	int8 := i >= 0 && file[l[i].Name].DType == "I8"
	want := len(l)
	for _, t := range l {
		if int8 && t.numScales() > 0 {
			want++
			if t.isSparse(file) {
				want++
			}
		}
	}
	if len(file) != want {
		return nil, nil, fmt.Errorf("found %d tensors; expected %d", len(file), want)
	}
	// Check all tensors before allocating, so that a small file cannot cause a large allocation.
	// Even a sparse tensor takes one bit per weight in the file, so the allocation is at most eight
	// times the file size. The exception is a tensor whose `Grows` field is true, because the file
	// omits its trailing zeros.
	for _, t := range l {
		if err := t.checkFile(file, int8 && t.numScales() > 0); err != nil {
			return nil, nil, err
		}
	}
	if int8 {
		quantised, err = int8FromFile(l, file)
		if err == nil {
			err = l.CheckInt8(quantised)
		}
		return nil, quantised, err
	}
	params = make([]float32, l.Size())
	for _, t := range l {
		if err := t.fromFile(params, file[t.Name].Body); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", t.Name, err)
		}
	}
	return params, nil, nil
}

// Refill is like FromFile for a float32 file, but overwrites the parameters of an earlier file. It
// returns the number of values that each tensor has in the file. `used` is that result for the
// earlier file, or nil if it is unknown. After an error, the parameters are undefined.
func (l Layout) Refill(params []float32, used []int, tensors []safetensors.Tensor) ([]int, error) {
	if len(tensors) != len(l) {
		return nil, fmt.Errorf("found %d tensors; expected %d", len(tensors), len(l))
	}
	if used == nil {
		used = make([]int, len(l))
		clear(params)
	}
	file := safetensors.ByName(tensors)
	for i, t := range l {
		if err := t.checkFile(file, false); err != nil {
			return nil, err
		}
		if err := t.fromFile(params, file[t.Name].Body); err != nil {
			return nil, fmt.Errorf("%s: %w", t.Name, err)
		}
		n := len(file[t.Name].Body) / 4
		clear(params[t.Offset+n : t.Offset+max(n, used[i])])
		used[i] = n
	}
	return used, nil
}

// isSparse reports whether the file stores the tensor in sparse form, with its zeros omitted.
func (t Tensor) isSparse(file map[string]safetensors.Tensor) bool {
	_, ok := file[t.auxName("mask")]
	return ok
}

// checkFile returns an error unless the file contains the tensor with the expected type and shape.
func (t Tensor) checkFile(file map[string]safetensors.Tensor, int8 bool) error {
	dtype, shape := "F32", FileShape(t)
	if int8 {
		dtype = "I8"
	}
	if t.Grows {
		body := raw.Floats(file[t.Name].Body)
		shape = []int{len(TrimTrailingZeros(body[:min(len(body), t.Len())]))}
	}
	if int8 && t.isSparse(file) {
		if _, err := safetensors.TensorBytes(file, t.auxName("mask"), "U8", maskLen(t.Len())); err != nil {
			return err
		}
		shape = []int{len(file[t.Name].Body)}
	}
	_, err := safetensors.TensorBytes(file, t.Name, dtype, shape...)
	return err
}

func int8FromFile(ts []Tensor, file map[string]safetensors.Tensor) ([]Int8Tensor, error) {
	out := make([]Int8Tensor, len(ts))
	for i, t := range ts {
		q, floats, body := &out[i], t.Len(), file[t.Name].Body
		scales := t.numScales()
		if scales > 0 {
			var err error
			if body, err = safetensors.TensorBytes(file, t.auxName("scale"), "F32", scales); err != nil {
				return nil, err
			}
			if err = q.readWeights(t, file); err != nil {
				return nil, fmt.Errorf("%s: %w", t.Name, err)
			}
			floats = scales
		}
		values := make([]float32, floats)
		if err := unpackFinite(values, body); err != nil {
			return nil, fmt.Errorf("%s: %w", t.Name, err)
		}
		if scales > 0 {
			q.Scales = values
		} else {
			q.Floats = values
		}
	}
	return out, nil
}

// readWeights reads the int8 weights of t.
func (q *Int8Tensor) readWeights(t Tensor, file map[string]safetensors.Tensor) (err error) {
	body := file[t.Name].Body
	if q.Sparse = t.isSparse(file); !q.Sparse {
		q.Weights = make([]int8, len(body))
		copy(raw.Bytes(q.Weights), body)
		return nil
	}
	q.Weights, err = unpackSparse(body, file[t.auxName("mask")].Body, t.Len())
	return err
}

// FileShape returns the shape of t in a model file, where weights have the output axis first.
func FileShape(t Tensor) []int {
	if !t.Weight {
		return t.Shape
	}
	return append([]int{t.Outputs()}, t.Shape[:len(t.Shape)-1]...)
}

// auxName returns the name under which a file stores the quantisation scales or the sparsity mask
// of the int8 tensor t. The role is "scale" or "mask".
func (t Tensor) auxName(role string) string {
	at := strings.LastIndex(t.Name, "weight")
	return t.Name[:at] + role + t.Name[at+len("weight"):]
}

// ToFile returns a copy of tensor t from the flat parameters, in the element order used in model
// files.
func ToFile(t Tensor, params []float32) []float32 {
	body := params[t.Offset : t.Offset+t.Len()]
	if !t.Weight {
		return slices.Clone(body)
	}
	turned := make([]float32, len(body))
	transpose(turned, body, t.Len()/t.Outputs())
	return turned
}

// fromFile decodes the tensor's bytes from a model file, and stores the values at the tensor's
// offset in `params`.
func (t Tensor) fromFile(params []float32, file []byte) error {
	body := params[t.Offset : t.Offset+t.Len()]
	if !t.Weight {
		return unpackFinite(body, file)
	}
	transpose(body, raw.Floats(file), t.Outputs())
	if !Finite(body) {
		return ErrNaN
	}
	return nil
}

// transpose writes the transpose of x, a row-major matrix with the given number of rows, to dst.
func transpose(dst, x []float32, rows int) {
	columns := len(x) / rows
	kernel.Transpose(kernel.Matrix{Data: dst, Stride: rows}, kernel.Matrix{Data: x, Stride: columns},
		rows, columns)
}

func unpackFinite(dst []float32, body []byte) error {
	if n := copy(raw.Bytes(dst), body); !Finite(dst[:n/4]) {
		return ErrNaN
	}
	return nil
}

func storedTensor(name, dtype string, shape []int, body []byte) safetensors.Tensor {
	return safetensors.Tensor{Name: name, DType: dtype, Shape: shape, Body: body}
}
