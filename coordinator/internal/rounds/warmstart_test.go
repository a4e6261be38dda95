package rounds

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// A job that requests variants of an external trainer's model is rejected if choir cannot run that
// model.
func TestImportedJobNeedsAGraph(t *testing.T) {
	const header = `{"w":{"dtype":"F32","shape":[2],"data_offsets":[0,8]}}`
	file := append(binary.LittleEndian.AppendUint64(nil, uint64(len(header))), header...)
	path := filepath.Join(t.TempDir(), "start.safetensors")
	if err := os.WriteFile(path, append(file, make([]byte, 8)...), 0o600); err != nil {
		t.Fatal(err)
	}
	m, err := model.Architecture{Model: path}.ReadExternal(model.Head{}, []int{2}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	network := m.Network.Spec()
	algorithm, err := jobspec.Encode(&fedavg.Settings{
		Architecture: model.Architecture{Layers: network.Layers, Loss: network.Loss}})
	if err != nil {
		t.Fatal(err)
	}
	spec := &choirv1.JobSpec{Name: "job", Algorithm: algorithm, WeightCap: 1, Protocol: 3,
		Examples: &choirv1.Examples{Input: []uint32{2}, Outputs: 1}, Imported: true}

	err = (&Rounds{}).startExternal(t.Context(), spec, m)
	if !errors.Is(err, model.ErrExternal) || !strings.Contains(err.Error(), "requests variants") ||
		!strings.Contains(err.Error(), "choir.serve(") {
		t.Errorf("without a graph: %v", err)
	}
	spec.Imported = false
	if err := (&ParsedJob{spec: spec}).checkImported(m); err != nil {
		t.Errorf("a job without variants: %v", err)
	}
}
