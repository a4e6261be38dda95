package presence

import (
	"maps"
	"slices"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/state"
)

// minConsecutiveDeclines in a row mean that a node takes no part in a job. Fewer happen in ordinary
// life.
const minConsecutiveDeclines = 3

// Declining counts the nodes that are present here, but take part in none of the running jobs that
// may invite them: they say that they are unfit, or have declined their last three tasks. It asks
// no other coordinator.
func (p *Tracker) Declining(s *state.State) int {
	refused := p.Declines.persistent(s) // jobs, by node
	p.mu.Lock()
	for node, r := range p.nodes {
		for job, why := range r.unfit {
			if !why.Spent && !why.Preparing { // the owner has planned the one, and the other ends
				refused[node] = append(refused[node], job)
			}
		}
	}
	p.mu.Unlock()
	if len(refused) == 0 {
		return 0
	}
	here, wanted := p.Recent(p.cfg.Now(), Window, ""), map[string]bool{}
	maps.DeleteFunc(refused, func(node string, _ []string) bool { return !here.Present(node) })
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

// persistent returns for each node the jobs whose last minConsecutiveDeclines tasks it has
// declined. A task of an attempt that is still open does not speak against that.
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

// countWith returns how many tasks in a row a node has declined, with the one of an attempt. The
// receiver is its decline before that, or zero.
func (d decline) countWith(j *state.Job, node string, id attempt.ID) int {
	switch {
	case d.id == id:
		return d.consecutive
	case d.consecutive > 0 && d.isLatest(j, node, id):
		return d.consecutive + 1
	}
	return 1
}

// isLatest reports whether no attempt but one has invited the node after that of the decline.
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

// idOf returns the zero ID for nil.
func idOf(j *state.Job, r *state.Round) attempt.ID {
	if r == nil {
		return attempt.ID{}
	}
	return attempt.ID{Job: j.Name, Round: r.Number, Number: r.Attempt}
}
