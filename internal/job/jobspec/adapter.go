package jobspec

import (
	"choir.example/internal/encoding/peft"
	"choir.example/model"
)

// DescribesAdapter reports whether the files of a model with this architecture carry the
// description of an adapter. See [peft.Adapter.LayerName].
func DescribesAdapter(a model.Architecture) bool {
	return a.IsExternal() && len(a.Layers) == 1 && peft.IsLayerName(a.Layers[0].Name)
}
