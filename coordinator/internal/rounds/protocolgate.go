package rounds

import (
	"context"
	"fmt"
	"sync"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/coordinator/state"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
)

// Survey collects the status of the nodes from all coordinators. A node is unfit for the job if
// CheckProtocol refuses it.
func (rs *Rounds) Survey(
	ctx context.Context, s *state.State, j *state.Job, within time.Duration,
) presence.Statuses {
	all := rs.presence.Survey(ctx, s, j.Name, within)
	needs := sync.OnceValue(func() uint32 { return rs.protocolNeeded(ctx, s, j) })
	for name, one := range all {
		if !isOutdated(one.Protocol) {
			continue
		}
		if err := checkProtocol(needs(), one.Protocol); err != nil {
			one.Unfit = reasons.Plain(err.Error())
			one.Preparing = false
			all[name] = one
		}
	}
	return all
}

// CheckProtocol returns an error if a node's protocol version (`speaks`) is too old for a job.
func (rs *Rounds) CheckProtocol(
	ctx context.Context, s *state.State, j *state.Job, speaks uint32,
) error {
	if !isOutdated(speaks) {
		return nil
	}
	return checkProtocol(rs.protocolNeeded(ctx, s, j), speaks)
}

// isOutdated reports whether some job could be too new for a node. A node of unknown version has 0.
func isOutdated(speaks uint32) bool { return speaks > 0 && speaks < protocol.Current }

// protocolNeeded returns the oldest protocol version with which a node can take part in a job now.
// It may load the served model.
func (rs *Rounds) protocolNeeded(ctx context.Context, s *state.State, j *state.Job) uint32 {
	return max(j.MustSpec().Protocol, protocol.OwnBacktests.NeededIf(j.IsBacktesting()),
		protocol.ReleaseGate.NeededIf(rs.rivalHasOwnInputs(ctx, s, j)))
}

// rivalHasOwnInputs reports rival.ownInputs for a running job. It is false if the
// job or its rival cannot be loaded; the job's own rounds report that error.
func (rs *Rounds) rivalHasOwnInputs(ctx context.Context, s *state.State, j *state.Job) bool {
	if j.Ended() || !facesRival(s, j.MustSpec()) {
		return false
	}
	p, err := rs.jobs.get(j)
	if err != nil {
		return false
	}
	r, err := rs.rivalOf(ctx, s, p)
	return err == nil && r.ownInputs
}

// checkProtocol compares a node's protocol version with the one that a job needs, which is at least
// the floor. A node of unknown version passes the check.
func checkProtocol(needs, speaks uint32) error {
	needs = max(needs, protocol.Floor)
	if speaks == 0 || speaks >= needs {
		return nil
	}
	return fmt.Errorf("the node supports protocol version %d, but the job needs protocol version "+
		"%d; upgrade choir on the node", speaks, needs)
}
