package rounds

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/tiles"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// submitTrainerJob submits a job whose trainers evaluate their own data.
func (l *testLeader) submitTrainerJob(name string) {
	const header = `{"w":{"dtype":"F32","shape":[2],"data_offsets":[0,8]}}`
	file := append(binary.LittleEndian.AppendUint64(nil, uint64(len(header))), header...)
	path := filepath.Join(l.t.TempDir(), "start.safetensors")
	l.must(os.WriteFile(path, append(file, make([]byte, 8)...), 0o600))
	m, err := model.Architecture{Model: path}.ReadExternal(model.Head{}, []int{1}, 2, nil)
	l.must(err)
	spec := l.trainingJob(1, fedavg.Settings{})
	spec.Name = name
	spec.Protocol = protocol.Floor
	spec.Publish = ""
	spec.StudentTemperature = 1
	spec.WaitMs = 0
	spec.Algorithm, err = jobspec.Encode(&fedavg.Settings{Architecture: m.Network.Architecture()})
	l.must(err)
	l.must(l.startExternal(l.t.Context(), spec, m))
	cmd := &choirv1.SubmitJob{Spec: spec, TimeMs: time.Now().UnixMilli(), By: "operator"}
	cmd.Prices, err = state.Prices(spec)
	l.must(err)
	cmd.Reads, err = state.Reads(spec)
	l.must(err)
	l.commit(&choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: cmd}})
	l.tasks.Spawn(func(ctx context.Context) { l.RunJob(ctx, l.Replica.Term(), name) })
	l.pass(time.Second)
}

// evaluateAs answers a job's open round for the given nodes, with one evaluation for all models.
func (l *testLeader) evaluateAs(job, nodes string, e model.Evaluation) {
	j := l.Replica.State().Jobs[job]
	r := j.Active()
	shape, err := l.Shape(j, r)
	l.must(err)
	u := fedavg.Update{Weight: 1, Scalars: make([]int64, shape.Scalars)}
	for _, n := range shape.Vectors {
		u.Vectors = append(u.Vectors, slices.Repeat([]int32{1000 * int32(len(job))}, n))
	}
	if shape.Tiles != nil {
		delta := slices.Repeat([]float32{0.001 * float32(len(job))}, shape.Tiles.Len())
		u.Tiles, err = shape.Tiles.Round(0, tiles.Vector{Values: delta}, tiles.Rounding{})
		l.must(err)
	}
	for range shape.Evaluations {
		u.Evaluations = append(u.Evaluations, e)
	}
	for node := range strings.FieldsSeq(nodes) {
		h := l.header(r, node)
		h.Job = job
		stream, upload := l.seal(r, node, (&fedavg.Payload{Header: h, Update: u}).Encode())
		upload.Key = r.Key(job)
		_, err := l.Ingest(stream, l.Replica.State(), attempt.Of(upload.Key), node, upload)
		l.must(err)
	}
	l.pass(time.Second)
}

func TestARoundRecordsALargeLossOfTrainers(t *testing.T) {
	withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
		l.arrive("a b c")
		l.submitTrainerJob(testJob)
		r := l.invited("a b c")
		l.evaluateAs(testJob, "a b c", task.Reported(10, 5, 100))
		var got string
		for _, f := range l.Latest(testJob, r).Evaluation[0].Status(task.ForClasses(2)).Figures {
			got += fmt.Sprintf("%s %d;", f.Key, f.Millionths)
		}
		if want := "accuracy 500000;loss 100000000;"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
