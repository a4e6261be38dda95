package rounds

import (
	"context"
	"log/slog"
	"sync"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/cluster"
	"choir.example/coordinator/internal/tasks"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// incidents records nodes' protocol violations in the audit log.
type incidents struct {
	log      *slog.Logger
	proposer *cluster.Proposer
	tasks    *tasks.Group

	mu        sync.Mutex // guards recording
	recording map[offence]bool
}

// record commits an incident to the audit log in the background, so that the response to the node
// is not delayed. It does nothing if the log already has this incident or would ignore it; see
// isNewOffence.
func (in *incidents) record(key attempt.ID, node, reason string, first, second []byte) {
	o := offence{key, node, reason}
	in.mu.Lock()
	known := in.recording[o] || !isNewOffence(in.proposer.Replica.State(), o)
	if !known {
		in.recording[o] = true
	}
	in.mu.Unlock()
	if known {
		return
	}
	in.tasks.Spawn(func(ctx context.Context) {
		err := in.proposer.Commit(ctx,
			&choirv1.Command{Body: &choirv1.Command_RecordIncident{RecordIncident: &choirv1.RecordIncident{
				Key:  key.Key(),
				Node: node, Reason: reason, First: first, Second: second,
			}}}, nil)
		if err != nil && ctx.Err() == nil {
			in.log.Warn("cannot record an incident in the audit log",
				"node", node, "reason", reason, "error", err)
		}
		in.mu.Lock()
		delete(in.recording, o)
		in.mu.Unlock()
	})
}

// offence identifies a node's protocol violation in one attempt.
type offence struct {
	id           attempt.ID
	node, reason string
}

// isNewOffence reports whether the audit log would record a node's protocol violation. The log
// accepts violations only for a job's latest attempt, and always records a node's first violation
// in that attempt. It records a later violation only if it is more serious than the recorded one.
// Sending two different updates is an example of a serious violation.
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
