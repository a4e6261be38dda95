package model

import "errors"

// fromGraph always returns an error. The WebAssembly build omits the importer, which would make it
// much larger.
func (trainerFormat) fromGraph() (*Network, []float32, error) {
	return nil, nil, errors.New("web pages cannot import ONNX graphs; use the release's int8 variant")
}
