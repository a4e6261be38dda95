package state_test

import (
	"fmt"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// nextMasked generates a command for the running masked job. Only one such job runs at a time.
func (l *life) nextMasked() *choirv1.Command {
	name := fmt.Sprint("job-", len(l.s.Jobs))
	switch j := l.s.Jobs[name]; {
	case j.Ended() && (j == nil || l.IntN(3) == 0):
		spec := usual()
		spec.Name, spec.Model = fmt.Sprint("job-", len(l.s.Jobs)+1), l.pick("m", "n")
		algorithm := l.pick("masked", "masked", "masked", "trees", "fedsgd")
		spec.Algorithm, spec.Protocol = []byte(maskedAlgorithms[algorithm]), protocol.V3
		spec.MinimumCohort, spec.Rounds, spec.MaxAttempts = 3, 1+l.Uint64N(4), 3
		l.results(spec)
		spec.CanaryPercent = 0
		if l.IntN(2) == 0 {
			spec.Validation = digestOf("public set")
		}
		return &choirv1.Command{Body: &choirv1.Command_SubmitJob{SubmitJob: &choirv1.SubmitJob{
			Spec: spec, TimeMs: 1, By: "olga", Prices: &choirv1.Prices{}}}}
	case j.Active() == nil && j.State != state.JobRunning || l.IntN(60) == 0:
		c := l.control()
		c.GetControlJob().Job = name
		return c
	case j.Active() != nil:
		return l.maskedStep(j, j.Active())
	default:
		c := l.begin(j)
		if served, ok := l.s.Baseline(j.MustSpec()); ok && c.GetControlJob() != nil {
			c.GetControlJob().Baseline = &choirv1.Baseline{Version: served.Version, Comparable: true,
				Start: l.fresh()}
		}
		return c
	}
}

// maskedStep returns the next command for an open masked round.
func (l *life) maskedStep(j *state.Job, r *state.Round) *choirv1.Command {
	key, m := r.Key(j.Name), r.Masks
	var some []bool // a random subset of the groups that reached this step
	count := 0
	for _, g := range m.Groups {
		in := g.Viable && (g.Confirmed || r.Phase == state.PhaseCut) && l.IntN(5) > 0
		some = append(some, in)
		if in {
			count += bits.OnesCount64(g.Survivors)
		}
	}
	switch n := l.IntN(40); {
	case n < 2 || n < 12 && r.Phase == state.PhaseCharged && !m.Repeats:
		return &choirv1.Command{Body: &choirv1.Command_AbandonRound{AbandonRound: &choirv1.AbandonRound{
			Key: key, Reason: "enough", Term: r.Term, Waits: l.IntN(4) == 0, Skip: l.IntN(4) == 0}}}
	case n == 12:
		c := &choirv1.RecordIncident{Key: key, Node: l.pick(r.Cohort...),
			Reason: l.pick(audit.ReasonGroupSum, audit.ReasonWrongShare, audit.ReasonBoxSender)}
		return &choirv1.Command{Body: &choirv1.Command_RecordIncident{RecordIncident: c}}
	case m.Step == choirv1.Step_STEP_KEYS:
		return l.grouping(j, r)
	case m.Step == choirv1.Step_STEP_SHARES:
		c := &choirv1.FixSharers{Key: key, Term: r.Term, Blob: l.fresh()}
		for _, g := range m.Groups {
			c.Sharers = append(c.Sharers, (1<<g.Size-1)&^(1<<l.IntN(24)))
		}
		return &choirv1.Command{Body: &choirv1.Command_FixSharers{FixSharers: c}}
	case m.Step == choirv1.Step_STEP_INPUT && n > 16 && !r.Full():
		voter, g := l.s.Coordinators[0].Name, m.Groups[l.IntN(len(m.Groups))]
		c := &choirv1.AcceptBatch{Key: key, Batch: l.fresh(), Sum: l.fresh(), Coordinator: voter,
			Holders: []string{voter}}
		for _, node := range g.Names(g.Sharers &^ g.Survivors &^ (1 << l.IntN(12))) {
			a := &choirv1.Accepted{Node: node, Update: l.fresh(), Weight: 1 + l.Int64N(1000)}
			c.Accepted, c.Weight = append(c.Accepted, a), c.Weight+a.Weight
		}
		return &choirv1.Command{Body: &choirv1.Command_AcceptBatch{AcceptBatch: c}}
	case m.Step == choirv1.Step_STEP_INPUT:
		return &choirv1.Command{Body: &choirv1.Command_CutRound{CutRound: &choirv1.CutRound{Key: key,
			Term: r.Term}}}
	case m.Step == choirv1.Step_STEP_CONFIRM:
		return &choirv1.Command{Body: &choirv1.Command_Charge{Charge: &choirv1.Charge{Key: key,
			Mechanism: "none", Term: r.Term, Confirmations: l.fresh(), Confirmed: state.Bitmap(some)}}}
	}
	return l.closing(key, r, uint32(max(count, 1)), state.Bitmap(some))
}

// grouping usually keeps fixed groups together, and splits the other nodes into one or two groups.
func (l *life) grouping(j *state.Job, r *state.Round) *choirv1.Command {
	var groups [][]string
	rest := slices.Clone(r.Cohort)
	for _, g := range j.Fixed {
		if r.Invites(g[0]) && l.IntN(8) > 0 {
			groups = append(groups, g)
			rest = slices.DeleteFunc(rest, func(node string) bool { return slices.Contains(g, node) })
		}
	}
	l.Shuffle(len(rest), func(a, b int) { rest[a], rest[b] = rest[b], rest[a] })
	if len(rest) >= 6 {
		groups, rest = append(groups, rest[:3]), rest[3:]
	}
	if len(rest) >= 3 {
		groups = append(groups, rest)
	}
	c := &choirv1.FixGroups{Key: r.Key(j.Name), Term: r.Term, Blob: l.fresh(), Unit: 1024}
	for _, node := range r.Cohort {
		c.GroupOf = append(c.GroupOf,
			uint32(1+slices.IndexFunc(groups, func(g []string) bool { return slices.Contains(g, node) })))
	}
	for _, g := range groups {
		c.Groups = append(c.Groups,
			&choirv1.GroupTerms{Threshold: uint32(len(g)+1)/2 + 1, HideAmong: 2, Colluders: 1})
	}
	return &choirv1.Command{Body: &choirv1.Command_FixGroups{FixGroups: c}}
}

// unmasked records every sum that was charged, as a curious coordinator would.
type unmasked struct {
	rounds map[string]bool   // by job and round number
	models map[string]bool   // by job and models, for rounds whose sums would repeat
	peers  map[string]string // by job and node, the nodes it was summed with (fixed groups only)
}

// add records a charged round. It returns an error if the round would let someone subtract two sums
// over the same values.
func (u unmasked) add(j *state.Job, r *state.Round) error {
	round, models := fmt.Sprint(j.Name, " ", r.Number), fmt.Sprint(j.Name, r.Model, r.Candidates)
	if u.rounds[round] || u.models[models] {
		return fmt.Errorf("round %s is charged twice, or repeats a sum", round)
	}
	// A recurring job may return to the served model, because it then has another day's rows.
	u.rounds[round], u.models[models] = true, r.Masks.Repeats && j.MustSpec().EveryMs == 0
	for _, g := range r.Masks.Groups {
		if !g.Confirmed {
			continue
		}
		survivors := g.Names(g.Survivors)
		if n := uint32(len(survivors)); n < 3 || 2*n <= g.Size+1 {
			return fmt.Errorf("%d survivors of %d are unmasked", n, g.Size)
		}
		for _, node := range survivors {
			was, now := u.peers[j.Name+node], fmt.Sprint(survivors)
			if was != "" && was != now && j.Stated().FixedGroups {
				return fmt.Errorf("node %s was summed in %s and in %s", node, was, now)
			}
			u.peers[j.Name+node] = now
		}
	}
	return nil
}

func TestRandomMaskedLives(t *testing.T) {
	tier.Long.Require(t)
	seen := map[string]int{}
	for seed := range uint64(8) {
		s, e := stateAt(t, "groups", "enrolled")
		l := &life{Rand: rand.New(rand.NewPCG(seed, 43)), founders: &founders{root: theRoot()}, s: s,
			term: 1, modern: true}
		sums := unmasked{map[string]bool{}, map[string]bool{}, map[string]string{}}
		for i := range 1000 {
			c := l.nextMasked()
			if l.IntN(8) == 0 && c.GetSubmitJob() == nil {
				l.spoil(c.ProtoReflect())
			}
			var err error
			if e.data, err = state.Encode(c); err != nil {
				t.Fatal(err)
			}
			if i == 500 {
				e.index = audit.EntryOf(1)
				e.data = encoded(t, (&telling{before: l.s}).restored(
					`restore_cluster { record: $restored(1; dora) }`))
			}
			next, refused := e.apply(l.s)
			err = l.check(next, refused)
			if charge := c.GetCharge(); err == nil && refused == nil && charge != nil && i != 500 {
				err = sums.add(next.Jobs[charge.Key.Job], next.Jobs[charge.Key.Job].Current())
			}
			if err != nil {
				t.Fatalf("seed %d, entry %d, %v → %v: %v", seed, i, c, refused, err)
			}
			l.s, e.index = next, e.index+1
			if l.IntN(100) == 0 {
				l.s = restore(t, snap(t, next))
			}
		}
		if err := l.audit(l.s.Log); err != nil {
			t.Errorf("seed %d: the records are no lawful history: %v", seed, err)
		}
		countMasked(seen, l.s)
	}
	t.Log(seen)
	if len(seen) < 7 || slices.Min(slices.Collect(maps.Values(seen))) < 2 {
		t.Error("these lives see too little")
	}
}

func countMasked(seen map[string]int, s *state.State) {
	count := func(what string, happened bool) {
		if happened {
			seen[what]++
		}
	}
	for _, j := range s.Jobs {
		count("ended for good", j.Final != "")
		count("several fixed groups", len(j.Fixed) > 1)
		count("released after a void round", j.Release > 0 && j.Voided > 0)
		for _, r := range j.Rounds {
			t := r.Masks.Totals()
			count("closed", r.Phase == state.PhaseClosed)
			count("closed without a group", r.Phase == state.PhaseClosed && t.Counted < t.Confirmed)
			count("void", r.Masks.Void)
			count("skipped", r.Masks.Skipped)
		}
	}
}
