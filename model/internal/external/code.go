package external

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"choir.example/internal/job/trainercode"
)

// codeKey is the metadata key under which an initial file lists its trainer's source files.
const codeKey = "choir.code"

// CodeSpec describes the model's code for a job. It is zero if the code is unknown.
func (e *External) CodeSpec() trainercode.Spec {
	if len(e.Code) == 0 {
		return trainercode.Spec{}
	}
	return trainercode.Spec{Files: e.Code, Tensors: e.TensorsDigest(), Graph: e.GraphDigest()}
}

// TensorsDigest identifies the names, shapes and roles of the tensors, without their values.
func (e *External) TensorsDigest() string {
	shapes := map[string]string{}
	for _, t := range e.trained {
		shapes[t.Name] = fmt.Sprint("trained", t.Shape)
	}
	for _, t := range e.fixed {
		shapes[t.Name] = fmt.Sprint("fixed", t.Shape)
	}
	for name := range e.Frozen {
		shapes[name] = "frozen"
	}
	return digestOf(shapes)
}

// GraphDigest identifies the model's layers and ONNX graph. It is "" if the model has neither.
func (e *External) GraphDigest() string {
	if len(e.Layers)+len(e.Graph) == 0 {
		return ""
	}
	return digestOf([]any{e.Layers, e.Graph})
}

func digestOf(v any) string {
	b, _ := json.Marshal(v) // cannot fail: the values were decoded from JSON
	return fmt.Sprintf("%x", sha256.Sum256(b))
}

// TrainedBy returns a copy of e that names the given code. If that code has saved another graph,
// the copy has none, because it would predict differently from the trainer. e may be nil.
func (e *External) TrainedBy(code trainercode.Spec) *External {
	if e == nil {
		return nil
	}
	next := *e
	next.Code = code.Files
	if len(code.Files) > 0 && code.Graph != e.GraphDigest() {
		next.Layers = nil
		next.Graph = nil
	}
	return &next
}
