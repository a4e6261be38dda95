package rounds

import (
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/adapterfile"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// A job neither starts from a model of another adapter configuration, nor is updated to one.
// sameParameters also decides whether a recurring job is compared with the served release.
func TestAnotherAdapter(t *testing.T) {
	withLeader(t, "", func(t *testing.T, l *testLeader) {
		schema, err := schemas.ParseSchema([]byte(visits))
		l.must(err)
		statistics, err := schemas.NewStatistics(schema,
			schemas.Collect(schema, []schemas.Row{{1, 0, 0}}))
		l.must(err)
		job := func(alpha int) (*ParsedJob, *model.Model) {
			m, err := model.Architecture{Model: adapterfile.Write(t, alpha)}.ReadExternal(model.Head{},
				schema.Input(), schema.Classes(), schema)
			l.must(err)
			algorithm, err := jobspec.Encode(&fedavg.Settings{Architecture: m.Network.Architecture()})
			l.must(err)
			p, err := ParseJob(&choirv1.JobSpec{Name: "job", Model: "m", Algorithm: algorithm,
				WeightCap: 1, Protocol: protocol.Floor, Schema: schema.Encode()}, &l.Config)
			l.must(err)
			return p, m
		}
		first, m := job(8)
		l.must(l.startExternal(t.Context(), first.spec, m))
		release := first.firstModel(statistics, m)
		for _, alpha := range []int{8, 32, 0} {
			p, _ := job(alpha)
			for _, err := range []error{l.startFrom(t.Context(), p.spec, release, "release 1", ""),
				first.checkShape(p)} {
				if (err == nil) != (alpha == 8) || err != nil && !strings.Contains(err.Error(), "adapter") {
					t.Errorf("alpha %d: %v", alpha, err)
				}
			}
			if sameParameters(p.Network, release.Network) != (alpha == 8) {
				t.Errorf("alpha %d: compared wrongly", alpha)
			}
		}
	})
}
