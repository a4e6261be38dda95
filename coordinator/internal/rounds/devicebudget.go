package rounds

import (
	"context"
	"fmt"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// devicesWithBudget counts the enrolled devices that an open round could still admit.
func devicesWithBudget(s *state.State, j *state.Job, r *state.Round) (n int) {
	spec := j.MustSpec()
	for name := range s.Devices.All() {
		if !r.Invites(name) && s.MayAdmit(j, spec, r.Number, name) {
			n++
		}
	}
	return n
}

// budgetShortage watches a round that is overdue and below its minimum cohort.
type budgetShortage struct {
	turnedAway map[string]bool // devices that have checked in without budget
	counted    time.Time       // when the whole fleet was last counted, which is slow
}

// endsJob reports whether a private job should release the model that it has. Either too few
// enrolled devices have budget, or those that have stay away while enough others check in. A mere
// outage ends no job, and a job with nothing to release waits for new devices.
func (b *budgetShortage) endsJob(
	s *state.State, j *state.Job, all presence.Statuses, now time.Time,
) bool {
	spec, r := j.MustSpec(), j.Active()
	if !j.Declared().Central() || !s.HasNewModel(j) || spec.EveryMs > 0 || r == nil {
		return false
	}
	for name, one := range all {
		if one.Present() && !r.Invites(name) && (one.Spent || j.Refuses(s.Ledger, name, r.Number) != "") {
			b.turnedAway[name] = true
		}
	}
	if now.Sub(b.counted) < time.Minute {
		return false
	}
	b.counted = now
	missing := int(spec.MinimumCohort) - int(r.Count)
	return len(b.turnedAway) >= missing || devicesWithBudget(s, j, r) < missing
}

// abandonExhausted gives up the open round, and returns the budgetError that ends the job.
func (c checkIn) abandonExhausted(ctx context.Context, r *state.Round) error {
	why := fmt.Sprintf("the privacy budget is spent: too few active devices have any left, so round "+
		"%d got %d of the %d updates that it needs", r.Number, r.Count, c.spec.MinimumCohort)
	err := c.ProposeAsLeader(ctx, &choirv1.Command{Body: &choirv1.Command_AbandonRound{
		AbandonRound: &choirv1.AbandonRound{Key: c.key(), Term: r.Term, Reason: why, Waits: true}}})
	if err != nil {
		return err
	}
	return &budgetError{why}
}
