package model

import (
	"fmt"

	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/external"
)

// Memory estimates the bytes that a model takes to predict.
type Memory struct {
	Model     int64 // parameters, schema and statistics
	Predictor int64 // rearranged copies of weights in each Predictor
	Workspace int64 // buffers of each prediction that runs
}

// headerExpansion is how many times larger schema and statistics are than their text in a file.
const headerExpansion = 8

// MemoryOf estimates the memory of the model in a file, without reading its parameters. An external
// model counts as its native form if it may have one.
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
	return Memory{Model: body, Predictor: 2 * body}, nil // only reading a graph would tell its layers
}
