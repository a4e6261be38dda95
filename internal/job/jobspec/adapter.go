package jobspec

import (
	"choir.example/internal/encoding/peft"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// DescribesAdapter reports whether the files of a model with this architecture carry the
// description of an adapter. See [peft.Adapter.LayerName].
func DescribesAdapter(a model.Architecture) bool {
	return a.IsExternal() && len(a.Layers) == 1 && peft.IsLayerName(a.Layers[0].Name)
}

// AdapterNeeds returns the oldest protocol version that can read a job's model files, as far as
// the description of an adapter is concerned.
func AdapterNeeds(spec *choirv1.JobSpec) uint32 {
	s, err := Settings(spec)
	return protocol.LanguageModels.NeededIf(err == nil && DescribesAdapter(s.Architecture))
}
