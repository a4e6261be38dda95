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
	// defaultPresentPercent is the default percentage of recently seen nodes that must be present
	// before a round without a goal opens.
	defaultPresentPercent = 50
	DefaultSeenWindow     = state.DefaultSeen // default for SeenWindow
)

// SeenWindow returns how long after its last call a node still counts as recently seen for a job.
func SeenWindow(job *choirv1.JobSpec) time.Duration {
	return cmp.Or(time.Duration(job.SeenMs)*time.Millisecond, DefaultSeenWindow)
}

// selection describes the nodes that are available for a job's next round.
type selection struct {
	free []string // nodes that can be invited now, sorted by name
	need int      // minimum number of free nodes to open the round
	// The coming field counts the absent nodes that are expected shortly, because they participated
	// in the last round or because the job has only just started.
	coming   int
	seen     int // recently seen nodes that could participate if present
	excluded []*choirv1.NodeDecline
	// The preparing field counts the present nodes that are still fetching the job's encoder or
	// encoding their texts. The ready field counts the nodes that could be invited.
	preparing, ready int
}

// enough reports whether a round can open, given how long it has waited. A round waits for nodes
// that are expected shortly, but not for other absent nodes.
func (n *selection) enough(job *choirv1.JobSpec, waited time.Duration) bool {
	full := job.Goal > 0 && len(n.free) >= int(job.Goal)
	return len(n.free) >= n.need &&
		(full || n.coming == 0 || waited >= time.Duration(job.WaitMs)*time.Millisecond)
}

// selection classifies the nodes that a job may invite according to their status.
func (rs *Rounds) selection(
	s *state.State, j *state.Job, job *choirv1.JobSpec, key *choirv1.RoundKey, all presence.Statuses,
	waited time.Duration,
) selection {
	out := selection{need: int(job.MinimumCohort)}
	barred := barredSuccessors(s, j)
	eligible := slices.DeleteFunc(rs.eligible(s, j, job, key),
		func(n string) bool { return barred[n] })
	last, tried := lastClosed(j), failedEarlier(j, key.Round)
	var again []string // nodes that can be invited but sent no update in an earlier attempt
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
		case one.Working == job.Name: // still working on an earlier round
			if j.Current().Adopted() && key.Attempt > j.Past+1 && waited < presence.MoveTime {
				out.coming++ // it will be free once it learns that the last attempt failed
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
	// Nodes that missed the last attempt because they were preparing can be invited again.
	prepared := j.Forgiven+1 == key.Attempt && len(state.EncoderBlobs(job)) > 0
	if (len(out.free) < out.need || whole < int(job.MinimumCohort) || prepared) &&
		waited >= retryDelay(j, key.Attempt-j.Past) {
		out.free = append(out.free, again...)
		slices.Sort(out.free)
	}
	return out
}

// countInWholeGroups returns how many of the given nodes, which must be sorted, a round could use.
// Without fixed sets, it counts every node that satisfies the able predicate. With fixed sets, it
// counts the members of complete sets, plus the new nodes if there are enough of them to form a
// set.
func countInWholeGroups(j *state.Job, nodes []string, able func(node string) bool) int {
	return countInWhole(nextWholeSets(j), j.SmallestSet(), nodes, able)
}

// countInWhole is like countInWholeGroups but takes the fixed sets and the minimum size of a new
// set as arguments.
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

// retryDelay returns how long a repeated attempt waits for other nodes before it reinvites the
// nodes that sent no update. With fixed sets the number of attempts is unlimited, so the delay
// grows to 15 minutes.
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

// failedEarlier returns the nodes that sent no update in an abandoned attempt at the given round.
// It ignores attempts from before a restore.
func failedEarlier(j *state.Job, number uint64) map[string]bool {
	tried := map[string]bool{}
	for _, r := range slices.Backward(j.Rounds) {
		if r.Number != number || r.Phase != state.PhaseAbandoned || r.Attempt <= j.Past {
			break
		}
		if r.Adopted() { // it used groups prepared in advance, so let its nodes retry with fresh keys
			break
		}
		whole := len(j.WholeIn(r.Kind, r.Number)) > 0
		for _, name := range r.Cohort {
			// Rounds with fixed sets are retried indefinitely, so they need a backoff even if the
			// attempt failed after its updates were accepted.
			if _, counted := r.Accepted[name]; !counted || whole && r.CutAt > 0 {
				tried[name] = true
			}
		}
	}
	return tried
}

// isExpectedSoon reports whether an absent node is likely to call shortly. A node from the last
// round may be switching away from a failed coordinator. Before the job's first round, a node that
// has never been seen may be starting up.
func isExpectedSoon(last *state.Round, node string, known bool, waited time.Duration) bool {
	if last == nil {
		return !known
	}
	_, counted := last.Accepted[node]
	return counted && waited < presence.MoveTime
}

// logExcluded logs which nodes a job excludes and why, whenever that changes.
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
		rs.Config.Log.Info("some nodes are excluded from a job",
			"job", job, "nodes", len(nodes), "why", text)
	}
}

// bitmap returns one bit for each name in the roster argument. A bit is set if that name is also in
// the second list, which must be sorted.
func bitmap(roster, names []string) []byte {
	out := make([]byte, (len(roster)+7)/8)
	for i, name := range roster {
		if _, marked := slices.BinarySearch(names, name); marked {
			out[i/8] |= 1 << (i % 8)
		}
	}
	return out
}

// survey collects the status of the nodes from all coordinators for a job's next round.
func (rs *Rounds) survey(
	ctx context.Context, s *state.State, j *state.Job, job *choirv1.JobSpec,
) presence.Statuses {
	within := SeenWindow(job)
	if lastClosed(j) == nil {
		within = presence.Retention // distinguishes absent nodes from nodes that were never seen
	}
	return rs.Survey(ctx, s, j, within)
}

// CheckProtocol returns an error if a node's version of choir is too old for a job. The speaks
// argument is the node's protocol version. It is 0 for an absent node, which passes the check.
func CheckProtocol(spec *choirv1.JobSpec, speaks uint32) error {
	if speaks == 0 || speaks >= protocol.Of(spec.Protocol) {
		return nil
	}
	return fmt.Errorf("the node supports protocol version %d, but the job needs protocol version "+
		"%d; upgrade choir on the node", speaks,
		spec.Protocol)
}
