package rounds

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

func TestOnlyJobsWithASchemaPrepareAhead(t *testing.T) {
	algorithm, err := jobspec.Encode(&fedavg.Settings{
		Architecture: model.Architecture{Name: "mlp", Hidden: []int{2}}})
	if err != nil {
		t.Fatal(err)
	}
	spec := &choirv1.JobSpec{Name: "job", Rounds: 2, WeightCap: 1, Algorithm: algorithm,
		Examples: &choirv1.Examples{Input: []uint32{1}, Outputs: 2}}
	parsed, err := jobspec.Parse(spec, nil)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	close(done)
	for _, spec.Schema = range [][]byte{nil, []byte("a schema")} {
		j, rs := &state.Job{Name: "job"}, &Rounds{}
		if j.Spec, err = proto.Marshal(spec); err != nil {
			t.Fatal(err)
		}
		rs.jobs.byJob = map[string]*cachedJob{
			"job": {spec: j.Spec, done: done, parsed: &ParsedJob{Job: parsed}}}
		next := rs.nextOf(&state.State{}, j,
			&state.Round{Kind: choirv1.RoundKind_ROUND_KIND_TRAIN, Number: 1, Fleet: 3})
		if (next.key != nil) != (spec.Schema != nil) {
			t.Errorf("with schema %q it prepares %v", spec.Schema, next.key)
		}
	}
}
