package model

import (
	"fmt"

	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/external"
)

// Memory is an estimate of the memory, in bytes, that a model needs for prediction.
type Memory struct {
	Model     int64 // bytes for the parameters, the schema and the column statistics
	Predictor int64 // bytes for each Predictor's rearranged copies of the weights
	Workspace int64 // bytes for the buffers of each concurrent prediction
}

// headerExpansion is the ratio of the in-memory size of the schema and statistics to their size in
// the file header.
const headerExpansion = 8

// MemoryOf estimates the memory that the model in a file needs, without decoding its parameters. If
// an external model might be convertible to choir's own layers, the estimate is for the converted
// model.
func MemoryOf(file []byte) (Memory, error) {
	m, err := memoryOf(file)
	if err != nil {
		return m, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return m, nil
}

func memoryOf(file []byte) (need Memory, _ error) {
	f, err := safetensors.Read(file)
	if err != nil {
		return need, err
	}
	m, err := modelFromFile(f.Metadata[safetensors.Key])
	if err != nil {
		return need, err
	}
	if _, named := f.Metadata[external.Key]; named {
		if need, err = externalMemory(m, f); err != nil {
			return need, err
		}
	} else {
		need = m.Network.memory(checkVariant(m.Variant, true) == nil)
	}
	need.Model += headerExpansion * int64(len(f.Header))
	return need, nil
}

func (n *Network) memory(int8 bool) (need Memory) {
	need.Model = 4 * int64(n.Size())
	if int8 {
		_, bytes := n.Bytes()
		need.Model = int64(bytes)
	}
	need.Predictor, need.Workspace = n.compiled.PredictorBytes(int8)
	return need
}

func externalMemory(m *Model, f *safetensors.File) (need Memory, err error) {
	if m.External, _, err = external.Decode(f); err != nil {
		return need, err
	}
	e, body := m.External, int64(len(f.Body))
	if len(e.Personal)+len(e.Frozen) > 0 || e.Layers == nil && e.Graph == nil {
		return Memory{Model: body}, nil
	}
	if n, err := (trainerFormat{m}).compile(e.Layers); err == nil {
		return n.memory(false), nil
	}
	// The model's ONNX graph is not parsed here, so the predictor's memory is only a guess, based
	// on the file size.
	return Memory{Model: body, Predictor: 2 * body}, nil
}
