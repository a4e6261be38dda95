package federation

import (
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/leaf/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// masks makes a job mask its updates. Its model has two hidden layers of a width.
func (s *shops) masks(width int) func(*choirv1.JobSpec) {
	return func(spec *choirv1.JobSpec) {
		algorithm, err := jobspec.Encode(&fedavg.Settings{
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{width, width}},
			Privacy:      fedavg.Privacy{Updates: fedavg.UpdatesMasked}})
		s.must(err)
		spec.Algorithm, spec.Protocol, spec.MinimumCohort, spec.Rounds = algorithm, protocol.V3, 3, 2
	}
}

// Statistics, training and evaluation are all masked, and the nodes serve the release.
func TestMaskedJob(t *testing.T) {
	withShops(t, 1, 3, 4, func(s *shops) {
		s.submit("job", 4, s.masks(4))
		job := s.finish("job", 4)
		if len(job.Rounds) != 4 {
			s.t.Fatalf("%d rounds, and the job is %s: %s", len(job.Rounds), job.State, job.Reason)
		}
		for _, r := range job.Rounds {
			groups := r.Masking.GetGroups()
			if len(groups) != 1 || groups[0].Threshold != 3 || groups[0].Survivors != 4 ||
				!groups[0].Counted {
				s.t.Errorf("round %d has the groups %v", r.Round, groups)
			}
		}
		if e := job.Rounds[1].Evaluation; e.GetExamples() != 80 {
			s.t.Errorf("round 1 evaluated %v", e)
		}
		s.serves(far, 1, time.Minute)
	})
}
