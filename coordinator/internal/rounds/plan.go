package rounds

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/internal/encoding/seeds"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// plan waits until enough nodes are present for the job's next round, and returns the command that
// opens it. All random and time-dependent choices are made here, so the rest of the round is
// deterministic. A round's seed is derived from the job's seed and the round number, so every
// attempt uses the same seed.
func (rs *Rounds) plan(
	ctx context.Context, term uint64, name string,
) (*choirv1.OpenRound, error) {
	began, slowest := rs.Config.Now(), 100*time.Millisecond
	for look := 5 * time.Millisecond; ; look = min(2*look, slowest) {
		s := rs.Today(rs.Replica.State())
		j := s.Jobs[name]
		if !HasWork(j) {
			return nil, fmt.Errorf("cannot plan a round, because job %s is not running: %w",
				name, state.ErrStale)
		}
		if j.Declared().Devices {
			slowest = surveyInterval // the wait can last for months
		}
		job := j.MustSpec()
		key, kind, ok := j.Next(job)
		if !ok || rs.updateIsDue(s, j) {
			return nil, fmt.Errorf("plan job %s: %w", name, state.ErrStale)
		}
		if why := s.BudgetSpent(j); why != "" {
			return nil, &budgetError{why}
		}
		if why := s.ForbidsQuery(j); why != "" {
			return nil, abandonf("%s", why)
		}
		if s.WhyUnapproved(j, rs.Config.Now()) != "" || s.LacksMasks(j) != "" || isHeldByUpdate(j) ||
			s.WhySetsUnfit(j) != "" {
			if err := rs.Replica.WaitForChange(ctx, look); err != nil {
				return nil, err
			}
			began = rs.Config.Now()
			continue
		}
		waited := rs.Config.Now().Sub(began)
		all := rs.survey(ctx, s, j, job)
		open := &choirv1.OpenRound{Key: key, Kind: kind, Roster: s.Roster, Term: term,
			Seed: seeds.Derive("choir/round/v1", job.Seed, key.Job, key.Round)}
		var nodes selection
		var ready bool
		if j.Declared().Devices {
			ready = rs.planDevices(s, job, open, all, waited)
		} else {
			if err := checkBudgets(s, j, job, all, waited); err != nil {
				return nil, err
			}
			nodes = rs.selection(s, j, job, key, all, waited)
			rs.logExcluded(s, name, nodes.excluded)
			if err := checkStatisticsWait(s, j, nodes.free, waited); err != nil {
				return nil, err
			}
			early := rs.preparations.shouldWait(name, nodes, rs.Config.Now()) &&
				(job.Goal == 0 || len(nodes.free) < int(job.Goal))
			if ready = nodes.enough(job, waited) && !early && !s.AwaitsSets(j, nodes.free); ready {
				open.Available = bitmap(s.NodeNames(), nodes.free)
				open.Sets = beginsSets(j, len(nodes.free))
				open.NodeProtocol = commonProtocol(s, all, nodes.free)
			}
		}
		if ready && sealable(s) {
			open.TimeMs = rs.Config.Now().UnixMilli()
			if kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
				model, err := rs.startingModel(ctx, j)
				if err != nil {
					return nil, err
				}
				open.Model = model
				if !j.Strategy.IsZero() {
					open.StrategyState = j.Strategy[:]
				}
			}
			if err := rs.dryRunOpen(s, open); err == nil || !errors.Is(err, state.ErrCohort) {
				// Propose the round, because it would not be rejected for having too few nodes. It
				// may be rejected for another reason, but waiting would not fix that. Proposing the
				// round then records why it failed.
				return open, nil
			}
			// Too few of the available nodes have privacy budget left, so the round would be
			// rejected. Wait and check again, because other rounds may release budget that they
			// have reserved.
		}
		if j.IsQuery() && waited > queryCohortTimeout {
			return nil, &abandonError{whyQueryNotOpened(nodes)}
		}
		if err := rs.Replica.WaitForChange(ctx, look); err != nil {
			return nil, err
		}
	}
}

// sealable reports whether at least one coordinator has an epoch key to which nodes can encrypt
// updates. After a restore from backup there is no such key at first, and running jobs wait for
// one.
func sealable(s *state.State) bool {
	return slices.ContainsFunc(s.Coordinators,
		func(c state.Coordinator) bool { return c.Epoch.Recipient != "" })
}

// dryRunOpen checks whether the state machine would accept the command that opens a round, without
// committing it. It returns the error that state.Apply would return.
func (rs *Rounds) dryRunOpen(s *state.State, open *choirv1.OpenRound) error {
	b, err := state.Encode(&choirv1.Command{Body: &choirv1.Command_OpenRound{OpenRound: open}})
	if err != nil {
		return err
	}
	_, err = state.Apply(s, s.Index+1, open.Term, b)
	return err
}

// startingModel returns the model from which a job's next training round starts.
func (rs *Rounds) startingModel(ctx context.Context, j *state.Job) ([]byte, error) {
	id := j.Model
	if id.IsZero() {
		var err error
		if id, err = rs.storeInitialModel(ctx, j); err != nil {
			return nil, err
		}
	}
	return id[:], nil
}

// eligible returns the nodes that a round may invite. In an experiment, Config.Available may
// restrict them further.
func (rs *Rounds) eligible(
	s *state.State, j *state.Job, job *choirv1.JobSpec, key *choirv1.RoundKey,
) []string {
	names := slices.DeleteFunc(s.Eligible(job),
		func(name string) bool { return j.Refuses(s.Ledger, name, key.Round) != "" })
	if there := rs.Config.Available; there != nil {
		names = slices.DeleteFunc(names,
			func(name string) bool { return !there(key.Job, key.Round, name) })
	}
	return names
}

// storeInitialModel creates and stores the initial model of a job that has no statistics round.
func (rs *Rounds) storeInitialModel(ctx context.Context, j *state.Job) (state.Digest, error) {
	p, err := rs.ParsedJob(j)
	if err != nil {
		return state.Digest{}, abandon(err)
	}
	return rs.storeModel(ctx, p.firstModel(nil, nil))
}
