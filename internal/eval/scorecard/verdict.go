package scorecard

import "slices"

// Verdict says whether a model beats its baseline. Scripts read these values, and releases store
// them.
type Verdict string

// The verdicts.
const (
	Better     Verdict = "better"
	NotBetter  Verdict = "not_better"
	TooFewRows Verdict = "too_few_rows"
)

// Lead is the result of a significance test of a model against its strongest baseline. The test
// depends on what is known of the rows: see LeadOnTest, SliceLeads and LiveMessage.
type Lead int

// The values of Lead.
const (
	Undecided Lead = iota // the test needs more rows
	Behind                // the model is clearly worse
	Level                 // neither is clearly better
	Ahead                 // the model is clearly better
)

// Decision is the result of Decide.
type Decision struct {
	Verdict Verdict
	Worse   bool // the verdict is NotBetter because the model is clearly worse
}

// Decide gives the verdict of choir try, its backtest, a replay, a release and a status. `leads`
// has one element for each slice of the rows. A model is better if it is ahead on some slice, and
// behind on none.
func Decide(size Size, leads ...Lead) Decision {
	switch {
	case size.Shortage() != nil:
		return Decision{Verdict: TooFewRows}
	case slices.Contains(leads, Behind):
		return Decision{Verdict: NotBetter, Worse: true}
	case slices.Contains(leads, Ahead):
		return Decision{Verdict: Better}
	case slices.Contains(leads, Undecided):
		return Decision{Verdict: TooFewRows}
	}
	return Decision{Verdict: NotBetter}
}

// Lead returns the lead behind a stored verdict, which does not record Decision.Worse.
func (v Verdict) Lead() Lead {
	switch v {
	case Better:
		return Ahead
	case TooFewRows:
		return Undecided
	}
	return Level
}
