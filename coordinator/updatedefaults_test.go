package coordinator

import (
	"testing"

	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// The job file alone does not show that the job's starting statistics need a newer protocol.
func TestUpdateKeepsTheProtocolOfItsStatistics(t *testing.T) {
	for statistics, want := range map[string]uint32{"": protocol.V3, "digest": protocol.V4} {
		req := &choirv1.SubmitJobRequest{Spec: &choirv1.JobSpec{Protocol: protocol.V3}}
		inheritDefaults(req, &choirv1.JobSpec{Protocol: protocol.V4, StartStatistics: []byte(statistics)})
		if req.Spec.Protocol != want {
			t.Errorf("statistics %q: protocol %d, want %d", statistics, req.Spec.Protocol, want)
		}
	}
}
