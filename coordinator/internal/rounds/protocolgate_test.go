package rounds

import (
	"context"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/coordinator/state"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// wantGate checks whether a job leaves out the node c, which is at the floor, and names it.
func (l *testLeader) wantGate(name string, leftOut bool) {
	l.t.Helper()
	s := l.Replica.State()
	j := s.Jobs[name]
	cohort := "a b c"
	if leftOut {
		cohort = "a b"
	}
	if r := j.Active(); r == nil || strings.Join(r.Cohort, " ") != cohort {
		l.t.Errorf("the open attempt is %+v, want one that invites %s", r, cohort)
	}
	excluded := l.Outlook(l.t.Context(), s, j).Excluded
	named := len(excluded) == 1 && excluded[0].Node == "c" &&
		strings.Contains(excluded[0].Reason, "needs protocol version 7")
	err := l.CheckProtocol(l.t.Context(), s, j, protocol.Floor)
	if named != leftOut || (err != nil) != leftOut {
		l.t.Errorf("excluded: %v; a poll gets %v", excluded, err)
	}
}

func TestTrainerCodeLeavesOutAnOlderNode(t *testing.T) {
	withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
		l.arrive("a b c")
		l.says("c", &choirv1.PollRequest{Protocol: protocol.Floor})
		files := trainercode.Of(map[string][]byte{trainercode.Script: []byte("pass")})
		spec := l.trainingJob(1, fedavg.Settings{TrainerCode: trainercode.Spec{Files: files}})
		spec.Protocol = max(protocol.Floor, state.SpecNeeds(spec))
		l.submit(spec)
		l.pass(time.Second)
		l.wantGate(testJob, true)
	})
}

func TestABacktestLeavesOutAnOlderNode(t *testing.T) {
	for name, backtests := range map[string]bool{"with": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
				l.arrive("a b c")
				l.says("c", &choirv1.PollRequest{Protocol: protocol.Floor})
				spec := l.trainingJob(1, fedavg.Settings{})
				spec.Examples = nil
				spec.Publish = ""
				spec.Protocol = protocol.Floor
				spec.StudentTemperature = 2
				spec.Schema = []byte(`{"name":"toy","unit":"row","label":"y","columns":[
					{"name":"at","kind":"time"},{"name":"x","kind":"numeric","max":1},
					{"name":"y","kind":"boolean"}]}`)
				reads, err := state.Reads(spec)
				l.must(err)
				cmd := &choirv1.SubmitJob{Spec: spec, TimeMs: time.Now().UnixMilli(),
					Prices: &choirv1.Prices{}, Reads: reads, Backtests: backtests}
				l.commit(&choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: cmd}})
				l.lead()
				l.pass(time.Second)
				l.wantGate(testJob, backtests)
				if l.job().IsBacktesting() != backtests {
					t.Errorf("backtesting: %v", l.job().IsBacktesting())
				}
			})
		})
	}
}

func TestARivalWithOtherInputsLeavesOutAnOlderNode(t *testing.T) {
	for _, input := range []string{"x", "z"} { // the release reads x
		t.Run(input, func(t *testing.T) {
			withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
				r := l.trainForRelease(func(spec *choirv1.JobSpec) { spec.WaitMs = 0 })
				u := l.update(r, 2, 0)
				for i := range u.Evaluations {
					u.Evaluations[i] = evaluation(true)
				}
				l.send(r, "a b", u)
				l.pass(time.Second)
				l.released()

				l.arrive("c")
				l.says("c", &choirv1.PollRequest{Protocol: protocol.Floor})
				spec := l.job().MustSpec()
				spec.Name = "second"
				spec.Protocol = protocol.Floor
				schema := l.toySchema()
				schema.Columns[0].Name = input
				spec.Schema = schema.Encode()
				l.submit(spec)
				l.tasks.Spawn(func(ctx context.Context) {
					l.RunJob(ctx, l.Replica.Term(), spec.Name)
				})
				l.pass(time.Second)
				l.wantGate("second", input != "x")
			})
		})
	}
}
