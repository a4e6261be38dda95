package model

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/flat"
)

// ReadTensors reads the network's parameters from a safetensors file written by another program,
// such as save_file in safetensors.torch. The file must contain exactly the network's tensors, as
// float32 with the output axis first. The tensors must have the same names as in choir's files, or
// shapes that identify them uniquely.
//
// Convolution weights are assumed to be in PyTorch's layout. They are read in choir's layout only
// if the file has choir's metadata, or if their shapes do not fit PyTorch's layout.
func (n *Network) ReadTensors(file []byte) ([]float32, error) {
	f, err := safetensors.Read(file)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	for _, t := range f.Tensors {
		if t.DType != "F32" {
			return nil, fmt.Errorf("%w: tensor %.40q has type %.20q; expected F32 (float32)", ErrFormat,
				t.Name, t.DType)
		}
	}
	given, layout := safetensors.ByName(f.Tensors), n.compiled.Tensors
	named, err := layout.Match(given, flat.FileShape)
	if f.Metadata[safetensors.Key] == "" && slices.ContainsFunc(layout, isFilter) {
		if theirs, unfit := layout.Match(given, torchShape); unfit == nil && n.hasTorchShapes(theirs) {
			named, err = theirs, n.compiled.Net.ChannelsLast(theirs)
		} else if err != nil {
			err = cmp.Or(unfit, err)
		}
	}
	if err != nil {
		return nil, err
	}
	params, _, err := layout.FromFile(named)
	return params, err
}

func isFilter(t Tensor) bool { return len(flat.FileShape(t)) == 4 }

// torchShape returns the shape that a tensor has in PyTorch.
func torchShape(t Tensor) []int {
	s := flat.FileShape(t)
	if isFilter(t) {
		return []int{s[0], s[3], s[2], s[1]}
	}
	return s
}

func (n *Network) hasTorchShapes(file map[string]safetensors.Tensor) bool {
	return !slices.ContainsFunc(n.Tensors(),
		func(t Tensor) bool { return !slices.Equal(file[t.Name].Shape, torchShape(t)) })
}
