package rounds

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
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

// Older versions cannot read a model's own replacements for missing values, so jobs that use them
// must not reach older versions.
func TestValuesForGapsNeedProtocol4(t *testing.T) {
	withOlderLeader(t, func(l *testLeader, spec *choirv1.JobSpec, _ *model.Model) {
		spec.Algorithm = l.trainingJob(0, fedavg.Settings{Inputs: schemas.InputsRaw}).Algorithm
		p, err := ParseJob(spec, &l.Config)
		l.must(err)
		plain, err := schemas.NewStatistics(p.Schema, schemas.Collect(p.Schema, []schemas.Row{{1, 0, 0}}))
		l.must(err)
		l.push(spec, "plain", p.firstModel(plain, nil))
		if spec.Protocol != protocol.V3 {
			l.t.Errorf("without values for gaps: protocol %d", spec.Protocol)
		}

		blob := append(plain.Encode(), 1, 0, 0) // missing values in the first column become 0
		blob[0] = 3
		gaps, err := schemas.DecodeStatistics(p.Schema, blob)
		l.must(err)
		file, err := p.firstModel(gaps, nil).Encode()
		l.must(err)
		spec.Name, spec.Model, spec.StartModel, spec.StartStatistics = "gaps", "gaps", nil, nil
		l.must(l.StartFromFile(l.t.Context(), spec, file))
		if spec.Protocol != protocol.V4 || state.CheckSpec(spec) != nil {
			l.t.Errorf("with them: protocol %d, %v", spec.Protocol, state.CheckSpec(spec))
		}
	})
}
