package rounds

import (
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/gate"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// toySchema has one numeric input and a boolean label.
func (l *testLeader) toySchema() *schemas.Schema {
	schema, err := schemas.ParseSchema([]byte(`{"name":"toy","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","min":0,"max":1},{"name":"y","kind":"boolean","required":true}]}`))
	l.must(err)
	return schema
}

// trainForRelease runs the statistics round and one training round of a job with a schema. It
// returns the open evaluation round.
func (l *testLeader) trainForRelease(changes ...func(*choirv1.JobSpec)) *state.Round {
	schema := l.toySchema()
	spec := l.trainingJob(1, fedavg.Settings{})
	spec.Examples, spec.Publish, spec.Schema = nil, "", schema.Encode()
	spec.StudentRows, spec.StudentEpochs, spec.StudentTemperature = 16, 1, 1
	spec.GateInt8Ppm, spec.GateStudentPpm = 10_000, 10_000
	for _, change := range changes {
		change(spec)
	}
	l.arrive("a b")
	l.submit(spec)

	r := l.invited("a b")
	counts := l.update(r, 2, 0)
	counts.Scalars = schemas.Collect(schema, []schemas.Row{{.25, 0}, {.5, 1}})
	l.send(r, "a b", counts)
	r = l.closedWith(r, counts, counts)
	if r.Kind != choirv1.RoundKind_ROUND_KIND_STATISTICS || !l.blobs.Has(l.job().Statistics) {
		l.t.Fatalf("the first round is of kind %v, and made statistics %v", r.Kind, l.job().Statistics)
	}
	l.answer("a b")
	l.newCommands()
	return l.invited("a b")
}

// evaluation returns an evaluation of one positive and one negative example. Its AUC is 1 if right
// is true, and 0 otherwise.
func evaluation(right bool) model.Evaluation {
	e := model.Evaluation{Examples: 2, Correct: 2, Loss: 1 << 20,
		Positives: make([]int64, eval.Bins), Negatives: make([]int64, eval.Bins)}
	e.Positives[600], e.Negatives[400] = 1, 1
	if !right {
		e.Correct, e.Positives, e.Negatives = 0, e.Negatives, e.Positives
	}
	return e
}

// released returns the published variants of the job's release.
func (l *testLeader) released() (names []string) {
	l.t.Helper()
	release, ok := l.Replica.State().Release("toy", 1)
	if !ok || release.Variants[0].Blob != l.job().Model {
		l.t.Fatalf("the release is %+v, want one of model %v", release, l.job().Model)
	}
	for _, v := range release.Variants {
		if v.Published {
			l.params(v.Blob)
			names = append(names, v.Name)
		}
	}
	return names
}

// A variant that performs worse on the nodes is withheld. A new leader needs only the log to
// publish the release.
func TestEvaluationDecidesTheRelease(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		r := l.trainForRelease()
		variants := jobspec.Variants(l.job().MustSpec())
		u := l.update(r, 2, 0)
		for i, name := range variants {
			u.Evaluations[i] = evaluation(name != "int8")
		}
		l.diesAfter("CloseRound")
		l.send(r, "a b", u)
		l.logged("AcceptBatch " + closing)
		l.replace()
		l.logged("PublishRelease")
		want := []string{"float32", "student", "student-int8"}
		if got := l.released(); !slices.Equal(got, want) || l.job().State != state.JobFinished {
			t.Errorf("the job is %s and published %v, want %v", l.job().State, got, want)
		}
	})
}

// A rolling upgrade may adopt protocol 8 between any two commands of a job, or only after the job.
func TestTheReleaseIsTheSameAtEachStepOfAnUpgrade(t *testing.T) {
	for _, adopts := range []string{"in the evaluation round", "after it", "never"} {
		t.Run(adopts, func(t *testing.T) {
			withLeaderUnder(t, protocol.V7, "a b", func(t *testing.T, l *testLeader) {
				r := l.trainForRelease(func(spec *choirv1.JobSpec) { spec.Protocol = protocol.V7 })
				if adopts == "in the evaluation round" {
					l.adopt(protocol.V8)
				}
				u := l.update(r, 2, 0)
				for i, name := range jobspec.Variants(l.job().MustSpec()) {
					u.Evaluations[i] = evaluation(name != "int8")
				}
				l.diesAfter("CloseRound")
				l.send(r, "a b", u)
				l.newCommands()
				l.stop()
				l.start()
				if adopts == "after it" {
					l.adopt(protocol.V8)
				}
				l.lead()
				l.newCommands()
				if got := strings.Join(l.released(), " "); got != "float32 student student-int8" {
					t.Errorf("the job is %s and published %s", l.job().State, got)
				}
			})
		})
	}
}

// An evaluation by a single node would make that node's metrics public, so it is kept out of the
// log.
func TestEvaluationOfTooFewNodesIsWithheld(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		r := l.trainForRelease()
		u := l.update(r, 2, 0)
		l.send(r, "a", u) // node a has no validation rows
		for i := range u.Evaluations {
			u.Evaluations[i] = evaluation(true)
		}
		l.send(r, "b", u)
		l.logged("AcceptBatch AcceptBatch " + closing + " PublishRelease")
		if e := l.Latest(testJob, r).Evaluation[0]; e.Examples != 0 || len(l.released()) > 0 {
			t.Errorf("the log has %d examples, and publishes %v", e.Examples, l.released())
		}
	})
}

// answers is a predictor whose outputs are its inputs.
type answers struct{}

func (answers) Predict(x, outputs []float32) { copy(outputs, x) }

// All variants rank the rows in the same order. However, the outputs of int8 have shrunk, and the
// student has four times the cross entropy.
func TestGatesEvaluateAnswersIfTheJobSaysSo(t *testing.T) {
	for name, c := range map[string]struct {
		judges bool
		older  string // nodes that send no scalars
		want   string
	}{
		"new job": {true, "", "float32 student-int8"},
		// using only a's distances would make them public
		"an older node": {true, "b", "float32 int8 student-int8"},
		"older nodes":   {true, "a b", "float32 int8 student-int8"},
		"stored job":    {false, "", "float32 int8 student student-int8"},
	} {
		t.Run(name, func(t *testing.T) {
			withLeader(t, "a b", func(t *testing.T, l *testLeader) {
				r := l.trainForRelease(func(spec *choirv1.JobSpec) { spec.GateAnswers = c.judges })
				m, err := l.LoadModel(t.Context(), l.job().Model)
				l.must(err)
				hear := func(logits ...float32) *gate.Recorder {
					heard := gate.NewRecorder(m, answers{})
					heard.Predict(slices.Repeat(logits, 5), make([]float32, 10))
					return heard
				}
				u, full := l.update(r, 2, 0), hear(-4, -1)
				for i := range u.Evaluations {
					u.Evaluations[i] = evaluation(true)
				}
				u.Evaluations[2].Loss *= 4
				if c.judges {
					same := gate.DistanceBetween(full, full)
					own := gate.Scalars([]gate.Distance{gate.DistanceBetween(full, hear(-4, -2)),
						same, same})
					copy(u.Scalars[len(u.Scalars)-baseline.CardLen(m.Schema)-len(own):], own)
				}
				for _, node := range []string{"a", "b"} {
					sent := *u
					if strings.Contains(c.older, node) {
						sent.Scalars = nil
					}
					l.send(r, node, &sent)
				}
				l.logged("AcceptBatch AcceptBatch " + closing + " PublishRelease")
				if got := strings.Join(l.released(), " "); got != c.want {
					t.Errorf("published %s, want %s", got, c.want)
				}
				release, _ := l.Replica.State().Release("toy", 1)
				int8 := release.Variants[1]
				if known := c.judges && c.older == ""; known != (int8.Evaluation.Distance > 0) ||
					known != strings.HasPrefix(int8.Reason, "agreement 0.") {
					t.Errorf("int8 has the distance %d: %q", int8.Evaluation.Distance, int8.Reason)
				}
			})
		})
	}
}
