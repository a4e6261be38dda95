package rounds

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/fedavg"
	"choir.example/internal/coordinator/state"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// submitTrainerJob submits a job of version 6 whose trainers evaluate their own data.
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

// The trainers measure a loss of 100, which node c caps at 64 if it has version 6.
func TestASumWithAnOlderNodeHasNoLoss(t *testing.T) {
	capped := model.Evaluation{Examples: 10, Correct: 5, Loss: 10 << 26}
	for name, c := range map[string]struct {
		speaks uint32
		sent   model.Evaluation
		want   string
	}{
		"current":  {protocol.Current, task.Reported(10, 5, 100), "accuracy 500000;loss 100000000;"},
		"older":    {protocol.Floor, capped, "accuracy 500000;"},
		"upgraded": {protocol.Floor, capped, "accuracy 500000;"},
	} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
				l.arrive("a b c")
				l.says("c", &choirv1.PollRequest{Protocol: c.speaks})
				l.submitTrainerJob(testJob)
				r := l.invited("a b c")
				l.evaluateAs(testJob, "c", c.sent)
				if name == "upgraded" {
					l.says("c", &choirv1.PollRequest{})
				}
				l.evaluateAs(testJob, "a b", task.Reported(10, 5, 100))
				var got string
				for _, f := range l.Latest(testJob, r).Evaluation[0].Status(task.ForClasses(2)).Figures {
					got += fmt.Sprintf("%s %d;", f.Key, f.Millionths)
				}
				s := l.Replica.State()
				why := whyWithoutLoss(s, l.job(), l.Survey(t.Context(), s, l.job(), 0))
				if got != c.want || strings.HasSuffix(why, "upgrade choir on c") != (name == "older") {
					t.Errorf("%q, because %q; want %q", got, why, c.want)
				}
			})
		})
	}
}

func TestTheLogNamesEvaluatorsOfUnknownVersion(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		l.arrive("a b")
		l.submitTrainerJob(testJob)
		r := l.invited("a b")
		l.stop()
		l.start()
		var log strings.Builder
		l.Config.Log = slog.New(slog.NewTextHandler(&log, nil))
		l.arrive("a")
		unmarked := l.unmarkedEvaluators(t.Context(), testJob, r)
		if fmt.Sprint(unmarked) != "[b]" || !strings.Contains(log.String(), "nodes=b") {
			t.Errorf("got %v, and the log %q", unmarked, &log)
		}
	})
}

func TestTheGateNamesTheNodeThatMayReportAFalseLoss(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		l.arrive("a b")
		l.says("b", &choirv1.PollRequest{Protocol: protocol.Floor})
		for _, job := range []string{testJob, "second"} {
			l.submitTrainerJob(job)
			for range 2 { // training and evaluation
				l.evaluateAs(job, "a b", model.Evaluation{Examples: 10, Loss: 10 << 20})
			}
		}
		l.released()
		s := l.Replica.State()
		newest, _ := s.Newest("toy")
		why := s.Why(s.Jobs["second"]).String()
		if newest.Version != 1 || !strings.Contains(why, "upgrade choir on b") {
			t.Errorf("release %d is the newest, and the second job says %q", newest.Version, why)
		}
	})
}
