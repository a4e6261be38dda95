package coordinator

import (
	"testing"

	"choir.example/coordinator/internal/rounds"
	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// From the second tree on, a task offers the edits between forests.
func TestTreeTasksOfferEdits(t *testing.T) {
	withPlannedJob(t, func(t *testing.T, j plannedJob) {
		spec := testJob(t, 9)
		spec.Protocol = protocol.V3
		spec.Algorithm, _ = jobspec.Encode(&fedavg.Settings{
			Architecture: model.Architecture{Name: "trees", Depth: 1, Trees: 9}})
		j.submit(spec)
		parsed, err := rounds.ParseJob(spec, &rounds.Config{})
		if err != nil {
			t.Fatal(err)
		}
		for round := range 4 {
			task := j.node.poll("c1")
			if want := round >= 2; task.Shadowed != want {
				t.Errorf("round %d: shadowed is %v", round, task.Shadowed)
			}
			p := j.node.payload(task, 0)
			if task.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS {
				p.Scalars = schemas.Collect(parsed.Schema, j.node.rows)
			} else {
				p.Weight, p.Vectors[0] = 1, make([]int32, parsed.ShapeIn(1).Vectors[0])
			}
			p.Sparse = true
			j.node.deliver("c1", task, p)
		}
	})
}
