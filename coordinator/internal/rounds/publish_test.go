package rounds

import (
	"slices"
	"testing"

	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/data"
	choirv1 "choir.example/proto/choir/v1"
)

// trainForRelease takes a job with a schema through its statistics round and one training round.
// It returns the open evaluation round.
func (l *testLeader) trainForRelease() *state.Round {
	schema, err := data.ParseSchema([]byte(`{"name":"toy","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","min":0,"max":1},{"name":"y","kind":"boolean","required":true}]}`))
	l.must(err)
	spec := l.trainingJob(1, fedavg.Settings{})
	spec.Examples, spec.Publish, spec.Schema = nil, "", schema.Encode()
	spec.StudentRows, spec.StudentEpochs, spec.StudentTemperature = 16, 1, 1
	spec.GateInt8Ppm, spec.GateStudentPpm = 10_000, 10_000
	l.arrive("a b")
	l.submit(spec)

	r := l.invited("a b")
	counts := l.update(r, 2, 0)
	counts.Scalars = data.Collect(schema, []data.Row{{.25, 0}, {.5, 1}})
	l.send(r, "a b", counts)
	r = l.closedWith(r, counts, counts)
	if r.Kind != choirv1.RoundKind_ROUND_KIND_STATISTICS || !l.blobs.Has(l.job().Statistics) {
		l.t.Fatalf("the first round is of kind %v, and made statistics %v", r.Kind, l.job().Statistics)
	}
	l.answer("a b")
	l.newCommands()
	return l.invited("a b")
}

// evaluation is that of a positive and a negative example. Its AUC is 1 or 0.
func evaluation(right bool) model.Evaluation {
	e := model.Evaluation{Examples: 2, Correct: 2, Loss: 1 << 20,
		Positives: make([]int64, model.Bins), Negatives: make([]int64, model.Bins)}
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

// The variant that nodes find worse is withheld. A new leader publishes from the log alone.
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

// The figures of one node would be public, so they stay out of the log.
func TestEvaluationOfTooFewNodesIsWithheld(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		r := l.trainForRelease()
		u := l.update(r, 2, 0)
		l.send(r, "a", u) // has no validation rows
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
