package coordinator

import (
	"testing"
	"testing/synctest"

	"choir.example/internal/data/schemas"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

func TestEvaluationsAskForBaselines(t *testing.T) {
	t.Parallel()
	schema, err := schemas.ParseSchema([]byte(`{"name":"toy","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","min":0,"max":1},
		{"name":"y","kind":"category","categories":["a","b"],"required":true}]}`))
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a", "b")
		spec := testJob(t, 1)
		spec.Schema, spec.MinimumCohort, spec.Protocol = schema.Encode(), 2, protocol.Floor
		f.submit(spec)
		for range 2 {
			for i, task := range f.tasks(nodes) {
				nodes[i].blind = true
				p := nodes[i].payload(task, 1000)
				if task.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS {
					p.Scalars = schemas.Collect(schema, nodes[i].rows)
				}
				nodes[i].deliver("c1", task, p)
			}
		}
		if task := f.tasks(nodes)[0]; len(task.Reviewed) == 0 || !task.BaselineCounts ||
			!task.Scorecards {
			t.Errorf("review %v, counts %v, scorecards %v", task.Reviewed, task.BaselineCounts,
				task.Scorecards)
		}
	})
}

// Other clients may send a backtest that choir's own would have dropped or refused.
func TestBacktestsOfOtherClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		submit := func(name string, spec *choirv1.JobSpec, metric string) error {
			spec.Name = name
			_, err := f.operators().SubmitJob(f.ctx(), &choirv1.SubmitJobRequest{Spec: spec,
				Backtest: &choirv1.Backtest{Metric: metric, Value: 861_000, Rows: 812}})
			return err
		}
		if submit("bad", testJob(t, 1), "\x1b[2J") == nil {
			t.Error("a metric with control characters is accepted")
		}
		masked := maskedJob(t, 1, model.Architecture{Name: "mlp", Hidden: []int{2}})
		for name, spec := range map[string]*choirv1.JobSpec{"plain": testJob(t, 1), "masked": masked} {
			if err := submit(name, spec, "auc"); err != nil {
				t.Fatal(err)
			}
			s := f.wait("c1", name, func(s *state.State) bool { return s.Jobs[name] != nil })
			if got := s.Jobs[name].Backtest; got.Rows != 812 {
				t.Errorf("job %s stores %+v", name, got)
			}
		}
	})
}
