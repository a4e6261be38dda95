package jobspec

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/protocol"
	"choir.example/model"
)

func TestOlderSettingsDoNotHideNewerLayers(t *testing.T) {
	for _, s := range []fedavg.Settings{{}, {Inputs: "raw"}} {
		s.Architecture.Layers = []model.LayerSpec{{Kind: "sum"}}
		if v := Needs(&s); v != protocol.V4 {
			t.Errorf("inputs %q: version %d", s.Inputs, v)
		}
	}
}
