package state

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// The nodes that have evaluated a model's releases are called its backers. A recurring job may
// replace a release only if at least half of the backers have evaluated the new model. Without this
// rule, two small nodes that stay online over a weekend could replace the model for the whole
// federation.
//
// Backers are tracked per model name, not per release, so the rule still applies after an operator
// has uploaded a model or rolled back. A node remains a backer even if it misses a release.
// Otherwise the required number of nodes could halve with each release.

// Backers tracks the nodes that have evaluated a model's releases, apart from those that are
// revoked or have been absent for too long. A recurring job can release a new model only if at
// least half of these nodes have evaluated it.
type Backers struct {
	// Nodes maps each backer (a node that has evaluated this model) to the start of its current
	// absence, in Unix milliseconds. An absence starts with the first run that the node misses. The
	// value is 0 if the node is not absent.
	Nodes map[string]int64 `json:",omitempty"`
	// Count is the largest number of nodes that have evaluated any one run on validation rows.
	// Their names are not kept, because the log does not record which nodes had validation rows.
	Count int64 `json:",omitempty"`
	// Short is the time at which the current shortage of evaluating nodes began, in Unix
	// milliseconds. Such a shortage blocks releases (see RunHeld). Short is 0 if enough nodes
	// evaluated the last run.
	Short int64 `json:",omitempty"`
	// Evaluated is the time at which the last run was evaluated, in Unix milliseconds. It is used to
	// measure the gap between two runs, because a gap adds at most maxAbsenceStep to the time for
	// which a node has been absent.
	Evaluated int64 `json:"Judged,omitempty"`
}

// DefaultSeen is the default of a job's `seen` setting, which says how long after its last contact
// a node still counts as recently seen.
const DefaultSeen = 24 * time.Hour

// absenceTimeout returns how long a node may miss a job's runs before its evaluation is no longer
// required for a release, in milliseconds. After that time, the node is removed from the model's
// [Backers]. The timeout is long enough to cover weekends and holidays.
func absenceTimeout(spec *choirv1.JobSpec) int64 {
	seen := cmp.Or(int64(min(spec.SeenMs, 1<<50)), DefaultSeen.Milliseconds())
	return max(14*seen, 3*int64(spec.EveryMs))
}

// maxAbsenceStep returns the maximum time that one gap between runs can add to a node's absence, in
// milliseconds. A node is removed from the model's [Backers] when its absence reaches
// absenceTimeout. This limit ensures that the node has missed at least four runs by then. Without
// it, one long gap would be enough, for example if the job was on hold or the leader's clock
// jumped.
func maxAbsenceStep(spec *choirv1.JobSpec) int64 { return (absenceTimeout(spec) + 2) / 3 }

// backers returns a copy of a model's [Backers], the nodes that have evaluated its releases. The
// copy omits nodes that are revoked, or have been absent for too long at the given time. The second
// result is the number of revoked nodes.
//
// A member of a fixed set is not omitted for being absent, until an operator regroups the job. The
// reason is that a whole set cannot report if one member is absent, so the other members wrongly
// look absent too.
func (s *State) backers(j *Job, spec *choirv1.JobSpec, now int64) (b Backers, left int64) {
	b, known := s.Backers[spec.Model]
	if !known {
		b = s.assumedBackers(spec)
	}
	b.Nodes = maps.Clone(b.Nodes)
	if b.Evaluated > 0 {
		b.excuse(max(now-b.Evaluated-maxAbsenceStep(spec), 0))
	}
	for _, x := range s.Ledger.Successions {
		if _, backs := b.Nodes[x.From]; backs {
			delete(b.Nodes, x.From)
			if _, known := b.Nodes[x.Node]; !known {
				b.Nodes[x.Node] = 0
			}
		}
	}
	needsSet := j.needsSet()
	patience := absenceTimeout(spec)
	gone := func(since int64) bool { return since > 0 && now-since >= patience }
	for _, name := range slices.Sorted(maps.Keys(b.Nodes)) {
		if s.Nodes[name].Revoked {
			left++
		}
		if s.Nodes[name].Revoked || gone(b.Nodes[name]) && !needsSet(name) {
			delete(b.Nodes, name)
		}
	}
	b.Count = min(b.Count, int64(len(b.Nodes)))
	return b, left
}

// excuse shortens every node's recorded absence by ms milliseconds, by moving its start to a later
// time. It also moves the start of any shortage of evaluating nodes (b.Short) by the same amount.
func (b *Backers) excuse(ms int64) {
	for _, name := range slices.Sorted(maps.Keys(b.Nodes)) {
		if b.Nodes[name] > 0 {
			b.Nodes[name] += ms
		}
	}
	if b.Short > 0 {
		b.Short += ms
	}
}

// assumedBackers estimates which nodes have evaluated a model that was released before protocol
// version 4. Such releases record only the number of these nodes.
func (s *State) assumedBackers(spec *choirv1.JobSpec) Backers {
	b := Backers{Nodes: map[string]int64{}}
	r, ok := s.newest(spec.Model, func(r Release) bool { return r.Variants[0].Evaluation.Nodes > 0 })
	if !ok {
		return b
	}
	b.Count = r.Variants[0].Evaluation.Nodes
	for _, name := range s.NodeNames() {
		// Assume that every node that has ever trained has also evaluated the model.
		if s.Nodes[name].Spent > 0 {
			b.Nodes[name] = 0
		}
	}
	return b
}

// A quorum counts how many of the nodes that evaluated a model's earlier releases (see [Backers])
// are available to evaluate a new one. At least half of them are needed. Nodes that are not
// eligible for the job are ignored.
type quorum struct {
	present, total int64
	missing        []string // sorted names of the earlier evaluators that are unavailable
}

func (q quorum) reached() bool { return 2*q.present >= q.total }

func (s *State) quorum(b Backers, spec *choirv1.JobSpec, there map[string]bool) (q quorum) {
	for _, name := range slices.Sorted(maps.Keys(b.Nodes)) {
		switch {
		case !s.Nodes[name].May(spec):
		case there[name]:
			q.present++
		default:
			q.missing = append(q.missing, name)
		}
	}
	q.total = min(b.Count, q.present+int64(len(q.missing)))
	return q
}

// evaluators returns the nodes that are credited with evaluating a job's run, and an estimate of
// how many of them had validation rows. `measured` is the number of actual participants that had
// validation rows.
//
// An evaluation round may invite only a sample of the available nodes. If it receives at least half
// of the updates that it waits for, the uninvited nodes are credited too. In a masked job, a member
// of a fixed set is credited only together with the rest of its set.
func (j *Job) evaluators(
	spec *choirv1.JobSpec, measured int64,
) (nodes map[string]bool, count int64) {
	r, nodes := j.Closed(spec.Rounds+1), map[string]bool{}
	if r == nil || measured == 0 {
		return nodes, 0
	}
	for _, name := range r.counted() {
		nodes[name] = true
	}
	if spec.Goal == 0 || 2*r.Count < spec.Goal {
		return nodes, measured
	}
	others, own := r.Spare, len(nodes)
	// The round closed as soon as it had enough updates, so slower nodes had no chance to respond.
	// Credit every invited node.
	if r.Count >= spec.Goal {
		others = slices.Concat(others, r.Cohort)
	}
	maps.Copy(nodes, j.inWholeSets(others))
	if len(nodes) == own {
		return nodes, measured
	}
	return nodes, int64(len(nodes))
}

// counted returns the nodes whose updates are included in the sum of a closed round.
func (r *Round) counted() (names []string) {
	if r.Masks == nil {
		return slices.Sorted(maps.Keys(r.Accepted))
	}
	for _, g := range r.Masks.Groups {
		if g.Counted {
			names = append(names, g.Names(g.Survivors)...)
		}
	}
	return names
}

// inWholeSets filters a list of nodes by the job's fixed sets. If any member of a set is missing
// from the list, the other members of that set are dropped too. Nodes that belong to no set are
// kept.
func (j *Job) inWholeSets(names []string) map[string]bool {
	nodes := map[string]bool{}
	for _, name := range names {
		nodes[name] = true
	}
	for _, set := range j.RequiredSets() {
		if slices.ContainsFunc(set, func(name string) bool { return !nodes[name] }) {
			for _, name := range set {
				delete(nodes, name)
			}
		}
	}
	return nodes
}

// noteSpare is called when an evaluation round opens. It records in r.Spare the nodes that were
// available but not invited, so that they are not later treated as absent.
func (t *transition) noteSpare(r *Round, spec *choirv1.JobSpec, available []byte) {
	if !t.tracksRunOutcomes() || r.Kind != choirv1.RoundKind_ROUND_KIND_EVALUATE || spec.Goal == 0 {
		return
	}
	for i, name := range t.NodeNames() {
		if bit(available, i) && t.Nodes[name].May(spec) && !r.Invites(name) {
			r.Spare = append(r.Spare, name)
		}
	}
}

// recordEvaluators checks that enough backers have evaluated the job's new model. Backers are the
// nodes that evaluated earlier releases (see [Backers]). If the check fails, it returns the reason
// for not releasing the model. Otherwise it adds this run's evaluating nodes to the backers and
// returns nil. In both cases, it records which backers were absent.
//
// `measured` is the number of nodes that had validation rows.
func (t *transition) recordEvaluators(
	j *Job, spec *choirv1.JobSpec, now, measured int64,
) *reasons.Reason {
	if !t.tracksRunOutcomes() || !j.Declared().NodesEvaluate || j.Declared().Devices {
		return nil
	}
	evaluators, count := j.evaluators(spec, measured)
	b, left := t.backers(j, spec, now)
	if t.ignoresEarlierEvaluators(j, spec) {
		b = Backers{}
	}
	q := t.quorum(b, spec, evaluators)
	// No required node was absent from this run, but the expected number of evaluating nodes
	// (b.Count) may be too high. Some nodes may have been revoked, so subtract them. Others may
	// have lost their validation rows. So if releases have been blocked for a whole absenceTimeout,
	// lower b.Count to this run's count.
	if len(q.missing) == 0 && count > 0 {
		if b.Short > 0 && now-b.Short >= absenceTimeout(spec) {
			left = b.Count
		}
		b.Count = min(b.Count, max(count, t.Backers[spec.Model].Count-left))
		q = t.quorum(b, spec, evaluators)
	}
	q.present = min(q.present, count)
	held := spec.EveryMs > 0 && !q.reached()
	next := Backers{Nodes: map[string]int64{}, Count: max(b.Count, count),
		Evaluated: cmp.Or(now, b.Evaluated)}
	if held {
		next.Count, next.Short = b.Count, cmp.Or(b.Short, now)
	}
	for _, name := range slices.Sorted(maps.Keys(b.Nodes)) {
		next.Nodes[name] = cmp.Or(b.Nodes[name], now)
	}
	for _, name := range slices.Sorted(maps.Keys(evaluators)) {
		if _, backs := b.Nodes[name]; backs || !held {
			next.Nodes[name] = 0
		}
	}
	if len(next.Nodes) > 0 {
		t.Backers = put(t.Backers, spec.Model, next)
	}
	if !held {
		return nil
	}
	return notReleased(reasons.New(reasons.TooFewBackers, q.present, q.total, j.quorumFix(spec, q)))
}

// ignoresEarlierEvaluators reports whether a recurring job may release a model without the usual
// quorum. Normally, half of the nodes that evaluated earlier releases must evaluate the new one
// (see [Backers]). The job is exempt in two cases:
//
//   - No release is being served.
//   - The job was submitted to replace a release that cannot be compared with the job's model.
func (s *State) ignoresEarlierEvaluators(j *Job, spec *choirv1.JobSpec) bool {
	if spec.EveryMs == 0 || !j.Served.IsZero() {
		return false
	}
	r, ok := s.Baseline(spec)
	compared := j.Release > 0 || j.Ending.Outcome == RunLost || j.Ending.Outcome == RunHeld
	return !ok || r.Recalled > 0 || !compared
}

// WhyTooFew explains why the leader should skip a job's next run, or returns nil if the run should
// take place. A run is skipped if too few nodes evaluated the last run (see [RunHeld]) and too few
// are online now.
//
// The job stops waiting for an offline node only after the node has missed runs. The run therefore
// takes place anyway in two cases:
//
//   - If an offline node has not missed a run yet, the run starts at the job's normal interval
//     (every_ms).
//   - If an offline node is in no fixed set, the run starts maxAbsenceStep after the last run.
func (s *State) WhyTooFew(j *Job, now time.Time, present func(node string) bool) *reasons.Reason {
	if j.Wakes == 0 || j.Ending.Outcome != RunHeld {
		return nil
	}
	spec := j.MustSpec()
	b, _ := s.backers(j, spec, now.UnixMilli())
	there := slices.DeleteFunc(s.Eligible(spec), func(name string) bool { return !present(name) })
	q := s.quorum(b, spec, j.inWholeSets(there))
	unnoted := slices.ContainsFunc(q.missing, func(name string) bool { return b.Nodes[name] == 0 })
	needsSet := j.needsSet()
	waited := now.UnixMilli() - j.Ending.Time
	mayGo := slices.ContainsFunc(q.missing, func(name string) bool { return !needsSet(name) })
	if q.reached() || unnoted && waited >= int64(spec.EveryMs) || mayGo &&
		waited >= maxAbsenceStep(spec) {
		return nil
	}
	tooFew := fmt.Sprintf("only %d of the %d nodes that evaluated earlier releases could evaluate a "+
		"new model, but at least half are required", q.present, q.total)
	return notReleased(reasons.Join(reasons.Plain(tooFew), j.quorumFix(spec, q)))
}

// quorumFix returns advice on how a job can get enough evaluating nodes. Apply stores the result in
// the job's reason, so these texts must not be reworded.
func (j *Job) quorumFix(spec *choirv1.JobSpec, q quorum) *reasons.Reason {
	const maxShown = 8
	names := strings.Join(q.missing[:min(len(q.missing), maxShown)], ", ")
	if len(q.missing) > maxShown {
		names += fmt.Sprintf(" and %d more", len(q.missing)-maxShown)
	}
	after := time.Duration(min(absenceTimeout(spec), 1<<43)) * time.Millisecond
	patience := after.String()
	if after >= 48*time.Hour {
		patience = fmt.Sprintf("%d days", after/(24*time.Hour))
	}
	switch {
	case len(q.missing) == 0:
		return reasons.Plain(
			"the others have no validation rows: import some, or they stop counting after " + patience)
	case slices.ContainsFunc(q.missing, j.needsSet()):
		return reasons.New(reasons.FixWholeSets, names, j.Name)
	}
	return reasons.New(reasons.FixAwaitNodes, names, patience)
}

// resetAbsences clears the recorded absences of the nodes that have evaluated the job's model (see
// [Backers]). Time during which the job was paused or stopped must not count as an absence, because
// there were no runs to miss.
func (t *transition) resetAbsences(j *Job) {
	spec := j.MustSpec()
	b, known := t.Backers[spec.Model]
	if !known || spec.EveryMs == 0 {
		return
	}
	nodes := map[string]int64{}
	for _, name := range slices.Sorted(maps.Keys(b.Nodes)) {
		nodes[name] = 0
	}
	t.Backers = put(t.Backers, spec.Model, Backers{Nodes: nodes, Count: b.Count})
}
