package rounds

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/coordinator/state"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/reasons/reasonpb"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	// default percentage of recently seen nodes that a round without a goal needs
	defaultPresentPercent = 50
	DefaultSeenWindow     = state.DefaultSeen // default age limit of recently seen nodes
)

// SeenWindow returns how long ago a recently seen node may have been heard.
func SeenWindow(job *choirv1.JobSpec) time.Duration {
	return cmp.Or(time.Duration(job.SeenMs)*time.Millisecond, DefaultSeenWindow)
}

// selection describes the nodes that a job's next round can have.
type selection struct {
	free []string // can be invited now, sorted by name
	need int      // least number of free nodes
	// expected within moments: took part in the last round, or the job has only begun
	coming   int
	seen     int // heard recently and able to take part if present
	excluded []*choirv1.NodeDecline
	// present nodes that still prepare for the job's encoder, and those that could be invited
	preparing, ready int
}

// enough reports whether a round can open after waiting this long. It waits for nodes that are
// coming, but not for nodes that are away.
func (n *selection) enough(job *choirv1.JobSpec, waited time.Duration) bool {
	full := job.Goal > 0 && len(n.free) >= int(job.Goal)
	return len(n.free) >= n.need &&
		(full || n.coming == 0 || waited >= time.Duration(job.WaitMs)*time.Millisecond)
}

// selection classifies the nodes that a job may invite by what the coordinators know of them.
func (rs *Rounds) selection(
	s *state.State, j *state.Job, job *choirv1.JobSpec, key *choirv1.RoundKey, all presence.Statuses,
	waited time.Duration,
) selection {
	out := selection{need: int(job.MinimumCohort)}
	barred := barredSuccessors(s, j)
	eligible := slices.DeleteFunc(rs.eligible(s, j, job, key),
		func(n string) bool { return barred[n] })
	last, tried := lastClosed(j), failedEarlier(j, key.Round)
	var again []string // can be invited, but sent no update in an earlier attempt
	for _, name := range eligible {
		one, known := all[name]
		if reason := exclusionReason(job, one); known && reason != nil {
			if one.Present() {
				out.excluded = append(out.excluded, presence.NodeDecline(name, reason))
			}
			if one.Present() && isPreparing(j, one) {
				out.preparing++
				out.seen++
			}
			continue
		}
		if known && one.Ago <= max(SeenWindow(job), presence.Window) {
			out.seen++
		}
		switch {
		case !all.Present(name):
			if isExpectedSoon(last, name, known, waited) {
				out.coming++
			}
		case one.Working == job.Name: // still at an earlier round
			if j.Current().Adopted() && key.Attempt > j.Past+1 && waited < presence.MoveTime {
				out.coming++ // it is about to hear that the adopted groups have failed
			}
		case tried[name]:
			again = append(again, name)
		default:
			out.free = append(out.free, name)
		}
	}
	out.ready = len(out.free) + len(again)
	switch {
	case rs.Config.Available != nil: // an experiment selects the nodes and needs all of them
		out.need = max(out.need, len(eligible))
	case job.Goal == 0:
		out.need = max(out.need, requiredPresent(job, out.seen))
	}
	whole := countInWholeGroups(j, out.free, func(string) bool { return true })
	// Nodes that had to prepare have not failed.
	prepared := j.Forgiven+1 == key.Attempt && len(state.EncoderBlobs(job)) > 0
	if (len(out.free) < out.need || whole < int(job.MinimumCohort) || prepared) &&
		waited >= retryDelay(j, key.Attempt-j.Past) {
		out.free = append(out.free, again...)
		slices.Sort(out.free)
	}
	return out
}

// countInWholeGroups counts how many of some sorted nodes a round could use. Without fixed groups
// these are all able nodes. With fixed groups they are the members of complete groups, and the
// newcomers if they are enough for a group.
func countInWholeGroups(j *state.Job, nodes []string, able func(node string) bool) int {
	return countInWhole(nextWholeSets(j), j.SmallestSet(), nodes, able)
}

// countInWhole is countInWholeGroups for given groups, and the smallest size of a new one.
func countInWhole(fixed [][]string, smallest int, nodes []string, able func(string) bool) (n int) {
	there := func(node string) bool {
		_, listed := slices.BinarySearch(nodes, node)
		return listed && able(node)
	}
	newcomers := len(slices.DeleteFunc(slices.Clone(nodes), func(n string) bool { return !able(n) }))
	for _, group := range fixed {
		_, present := partition(slices.Clone(group), there)
		newcomers -= len(present)
		if len(present) == len(group) {
			n += len(group)
		}
	}
	if len(fixed) > 0 && newcomers < smallest {
		return n
	}
	return n + newcomers
}

// retryDelay returns how long a repeated attempt waits for other nodes before it invites those
// again that sent no update. With fixed groups attempts have no limit, so the pause grows to 15
// minutes.
func retryDelay(j *state.Job, attempt uint32) time.Duration {
	n := time.Duration(min(attempt, 20))
	if len(nextWholeSets(j)) > 0 {
		n = time.Duration(min(attempt, 60))
	}
	return n * n * 250 * time.Millisecond
}

// requiredPresent returns how many of the recently seen nodes a round without a goal needs.
func requiredPresent(job *choirv1.JobSpec, seen int) int {
	return (seen*int(cmp.Or(job.PresentPercent, defaultPresentPercent)) + 99) / 100
}

// exclusionReason returns why a job does not invite a present node, or nil if it may.
func exclusionReason(job *choirv1.JobSpec, one presence.Status) *reasons.Reason {
	if err := CheckProtocol(job, one.Protocol); err != nil {
		return reasons.Plain(err.Error())
	}
	return one.Unfit
}

// lastClosed returns the job's last closed round, or nil.
func lastClosed(j *state.Job) *state.Round {
	for _, r := range slices.Backward(j.Rounds) {
		if r.Phase == state.PhaseClosed {
			return r
		}
	}
	return nil
}

// failedEarlier returns the nodes that sent no update in an abandoned attempt at a round. Attempts
// from before a restore do not count.
func failedEarlier(j *state.Job, number uint64) map[string]bool {
	tried := map[string]bool{}
	for _, r := range slices.Backward(j.Rounds) {
		if r.Number != number || r.Phase != state.PhaseAbandoned || r.Attempt <= j.Past {
			break
		}
		if r.Adopted() { // its nodes get a chance with fresh keys
			break
		}
		whole := len(j.WholeIn(r.Kind, r.Number)) > 0
		for _, name := range r.Cohort {
			// Fixed groups are tried without limit, so one that fails after the cut must pause, too.
			if _, counted := r.Accepted[name]; !counted || whole && r.CutAt > 0 {
				tried[name] = true
			}
		}
	}
	return tried
}

// isExpectedSoon reports whether an absent node may call within moments. A node of the last round
// may be moving away from a dead coordinator. Before the job's first round, a node that was never
// heard may be starting.
func isExpectedSoon(last *state.Round, node string, known bool, waited time.Duration) bool {
	if last == nil {
		return !known
	}
	_, counted := last.Accepted[node]
	return counted && waited < presence.MoveTime
}

// logExcluded logs which nodes a job does not invite, and why, when that changes.
func (rs *Rounds) logExcluded(s *state.State, job string, nodes []*choirv1.NodeDecline) {
	var texts []string
	for _, n := range nodes[:min(len(nodes), presence.MaxDeclines)] {
		texts = append(texts, n.Node+": "+reasonpb.Of(n).String())
	}
	text := strings.Join(texts, "; ")
	rs.mu.Lock()
	maps.DeleteFunc(rs.leftOut, func(name, _ string) bool { return s.Jobs[name] == nil })
	same := rs.leftOut[job] == text
	rs.leftOut[job] = text
	rs.mu.Unlock()
	if !same && text != "" {
		rs.Config.Log.Info("nodes are left out of a job", "job", job, "nodes", len(nodes), "why", text)
	}
}

// bitmap returns a bit for each name of the roster, set if the name is in names.
func bitmap(roster, names []string) []byte {
	out := make([]byte, (len(roster)+7)/8)
	for i, name := range roster {
		if _, marked := slices.BinarySearch(names, name); marked {
			out[i/8] |= 1 << (i % 8)
		}
	}
	return out
}

// survey asks the coordinators about the nodes for a job's next round.
func (rs *Rounds) survey(
	ctx context.Context, s *state.State, j *state.Job, job *choirv1.JobSpec,
) presence.Statuses {
	within := SeenWindow(job)
	if lastClosed(j) == nil {
		within = presence.Retention // separates absent nodes from new ones
	}
	return rs.Survey(ctx, s, j, within)
}

// CheckProtocol returns an error if a node's program is too old for a job. speaks is 0 for an
// absent node, which passes.
func CheckProtocol(spec *choirv1.JobSpec, speaks uint32) error {
	if speaks == 0 || speaks >= protocol.Of(spec.Protocol) {
		return nil
	}
	return fmt.Errorf("its program speaks protocol %d, and the job needs %d: upgrade it", speaks,
		spec.Protocol)
}
