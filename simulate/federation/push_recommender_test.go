package federation

import (
	"testing"
	"time"

	"choir.example/internal/job"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

func TestAPushedRecommenderKeepsItsPersonalisation(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		s.importBaskets(80, 3, 9000)
		s.train("first", s.cfg.Schema, sendsPlainUpdates,
			func(d *job.Description) {
				d.Recommend = model.RecommendBaskets
				d.Protocol = 5
			})
		fleet := &servingFleet{Federation: s.Federation}
		m := fleet.released(s.t, "job", 1)
		file, err := m.Encode()
		s.must(err)
		d := job.ForPush(m, 0, model.Architecture{}, 0)
		d.Name = "push"
		d.Model = "pushed"
		d.Protocol = 5
		sendsPlainUpdates(&d)
		spec, err := d.Spec(m.Schema)
		s.must(err)
		s.must(fleet.push(s.t, spec, file))
		s.until("the push has ended", 5*time.Minute, func() bool {
			state := s.job("push").State
			return state != "queued" && state != "running"
		})
		r, err := s.Operator().GetRelease(s.t.Context(), &choirv1.ReleaseRequest{Model: "pushed"})
		if err != nil || !r.Personalise {
			s.t.Errorf("release %v, %v: %s", r, err, s.job("push").Reason)
		}
	}, withPurchases)
}
