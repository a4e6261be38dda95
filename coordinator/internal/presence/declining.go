package presence

import (
	"maps"
	"slices"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/protocol/device"
	"choir.example/internal/state"
)

// minConsecutiveDeclines is the number of tasks that a node must decline in a row before it is
// considered not to participate in a job. Declining fewer tasks is common in normal operation.
const minConsecutiveDeclines = 3

// Declining counts the connected nodes that refuse every running job for which they are eligible. A
// node refuses a job if it reports that it cannot run the job, or has declined the job's last three
// tasks. Only nodes that are connected to this coordinator are counted.
func (p *Tracker) Declining(s *state.State) int {
	// `refused` maps each node to the names of the jobs that it refuses to run.
	refused := p.Declines.persistent(s)
	p.mu.Lock()
	for node, r := range p.nodes {
		for job, why := range r.unfit {
			// Ignore a node that has spent its privacy budget or is still preparing the job's text
			// encoder. Both situations are normal and need no fix.
			if !why.Spent && !why.Preparing {
				refused[node] = append(refused[node], job)
			}
		}
	}
	p.mu.Unlock()
	if len(refused) == 0 {
		return 0
	}
	here, wanted := p.Recent(p.cfg.Now(), Window, ""), map[string]bool{}
	maps.DeleteFunc(refused, func(node string, _ []string) bool {
		return !here.Present(node) || device.IsName(node)
	})
	for name, j := range s.Jobs {
		if j.State != state.JobRunning {
			continue
		}
		spec := j.MustSpec()
		for node, jobs := range refused {
			switch {
			case !s.Nodes[node].May(spec):
			case slices.Contains(jobs, name):
				wanted[node] = true
			default:
				delete(refused, node)
				delete(wanted, node)
			}
		}
	}
	return len(wanted)
}

// persistent maps each node to the jobs that it keeps declining. A job is listed if the node has
// declined the job's last minConsecutiveDeclines tasks. An attempt that is still open is ignored,
// because the node may not have responded to it yet.
func (d *Declines) persistent(s *state.State) map[string][]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := map[string][]string{}
	for job, nodes := range d.jobs {
		j := s.Jobs[job]
		for node, reported := range nodes {
			if j != nil && reported.consecutive >= minConsecutiveDeclines &&
				reported.isLatest(j, node, idOf(j, j.Active())) {
				out[node] = append(out[node], job)
			}
		}
	}
	return out
}

// countWith is called when a node declines the attempt with the given id. It returns how many
// consecutive tasks the node has now declined. d is the node's previous decline, or the zero value
// if there is none.
func (d decline) countWith(j *state.Job, node string, id attempt.ID) int {
	switch {
	case d.id == id:
		return d.consecutive
	case d.consecutive > 0 && d.isLatest(j, node, id):
		return d.consecutive + 1
	}
	return 1
}

// isLatest reports whether the declined task d is the most recent task that job j gave to the node.
// The `but` argument names one attempt to ignore.
func (d decline) isLatest(j *state.Job, node string, but attempt.ID) bool {
	for _, r := range slices.Backward(j.Rounds) {
		if id := idOf(j, r); id == d.id {
			return true
		} else if id != but && r.Invites(node) {
			return false
		}
	}
	return false
}

// idOf returns the ID of attempt r of job j, or the zero ID if r is nil.
func idOf(j *state.Job, r *state.Round) attempt.ID {
	if r == nil {
		return attempt.ID{}
	}
	return attempt.ID{Job: j.Name, Round: r.Number, Number: r.Attempt}
}
