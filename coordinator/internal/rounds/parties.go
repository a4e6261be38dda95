package rounds

import (
	"context"
	"fmt"

	"choir.example/internal/reasons"
	"choir.example/internal/state"
)

// The first round of a masked job forms its fixed sets, and a node that misses it may get none. The
// job key `parties` therefore makes that round wait. Being online is not enough: a node reveals
// that it has no rows only by declining a task. So an attempt that too few parties answer is
// abandoned before its sum is opened, and does not count towards max_attempts.

// awaitedParties returns the number of nodes that a job's first round waits for, or 0 once a round
// has closed. A pending update lowers the number at once, because the update itself may have to
// wait for that round.
func awaitedParties(j *state.Job) int {
	if j == nil || j.Trained > 0 || j.LastClosed() != nil {
		return 0
	}
	specs := j.Specs()
	return int(min(specs[0].Parties, specs[len(specs)-1].Parties))
}

// DescribeParties says how many of a job's parties can participate, and names the enrolled nodes
// that cannot.
func DescribeParties(joined, parties int, missing []string) string {
	text := fmt.Sprintf("%d of %d parties are ready", joined, parties)
	if len(missing) > 0 {
		text += "; enrolled, but offline or unable to participate: " + firstNames(missing)
	}
	return text
}

// parties returns the number of parties that must answer the attempt, which may be 0. A job that
// spends privacy budget on every attempt cannot afford to abandon one for a missing party.
func (a leaderAttempt) parties() int {
	if a.declared.PaysAttempts {
		return 0
	}
	return min(awaitedParties(a.Replica.State().Jobs[a.job]), int(a.initial.Goal))
}

// required returns the number of nodes without which the attempt is abandoned.
func (a leaderAttempt) required() int { return max(int(a.spec.MinimumCohort), a.parties()) }

// tooFewParties returns the error that abandons an attempt to wait for the parties. `have`
// describes what was received.
func (a leaderAttempt) tooFewParties(ctx context.Context, have string) error {
	why := reasons.Plain(fmt.Sprintf("%s; the first round needs %d parties", have, a.required()))
	return &uncountedError{abandonError: a.withDeclines(ctx, why), waits: true}
}
