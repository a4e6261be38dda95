package rounds

import (
	"context"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// incident records a refused update in the background, so the node's answer does not wait for the
// log. It skips incidents that the log already holds or would not record.
func (rs *Rounds) incident(key attempt.ID, node, reason string, first, second []byte) {
	o := offence{key, node, reason}
	rs.mu.Lock()
	known := rs.offences[o] || !isNewOffence(rs.Replica.State(), o)
	if !known {
		rs.offences[o] = true
	}
	rs.mu.Unlock()
	if known {
		return
	}
	rs.tasks.Spawn(func(ctx context.Context) {
		err := rs.Commit(ctx,
			&choirv1.Command{Body: &choirv1.Command_RecordIncident{RecordIncident: &choirv1.RecordIncident{
				Key:  key.Key(),
				Node: node, Reason: reason, First: first, Second: second,
			}}}, nil)
		if err != nil && ctx.Err() == nil {
			rs.Config.Log.Warn("incident not recorded", "node", node, "reason", reason, "error", err)
		}
		rs.mu.Lock()
		delete(rs.offences, o)
		rs.mu.Unlock()
	})
}

// offence is the reason for refusing a node's update in an attempt.
type offence struct {
	id           attempt.ID
	node, reason string
}

// isNewOffence reports whether the log would record an offence. It records a node's first one in
// the job's last attempt, and then only graver ones, such as two different updates (equivocation).
func isNewOffence(s *state.State, o offence) bool {
	j, ok := s.Jobs[o.id.Job]
	if !ok {
		return false
	}
	r := j.Current()
	if r == nil || r.Number != o.id.Round || r.Attempt != o.id.Number {
		return false
	}
	return audit.Graver(o.reason, r.Incidents[o.node])
}
