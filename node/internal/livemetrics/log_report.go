package livemetrics

import (
	"cmp"
	"slices"
	"time"

	"choir.example/internal/eval/livequality"
	choirv1 "choir.example/proto/choir/v1"
)

func (h history) isSettled(p loggedPeriod) bool { return !p.isUnfinished() && p.Release >= h.Fixed }

// settled returns the periods that may raise a quality alert, by the day on which they finished.
func (h history) settled() (all []Period) {
	if !h.Log.InUse {
		return h.all()
	}
	for _, p := range h.Log.Periods {
		if h.isSettled(p) {
			p.Day = p.Finished
			all = append(all, p.Period)
		}
	}
	slices.SortStableFunc(all, func(a, b Period) int { return a.Day.Compare(b.Day) })
	return all
}

// addLoggedPoint is addPoint for the predictions of settled periods that no earlier point includes.
// Outcomes that come after their point are never reported, because they are not typical either; see
// withdrawIncomplete.
func (h *history) addLoggedPoint(j *joinedLog, today time.Time) error {
	if !h.Log.InUse || !today.After(h.LastPointDay) {
		return nil
	}
	next := point{Day: today, Unclosed: map[string]classCounts{}}
	reported := map[string]int64{}
	for _, whole := range h.Log.Periods {
		id := whole.source.Prefix()
		until := h.Reported[id]
		reported[id] = until
		if !h.isSettled(whole) || whole.Release <= h.Withheld || whole.lastPrediction <= until ||
			whole.lastOutcome <= h.ReportedUntil {
			continue
		}
		p, err := j.score(whole.source, func(o *outcome) bool {
			return !o.held && o.predicted > until && o.firstArrived > h.ReportedUntil
		})
		if err != nil {
			return err
		}
		if p.Shared.Weight == 0 {
			continue
		}
		next.Score = next.Score.Plus(p.Shared)
		next.Card = next.Card.plus(p.reported)
		next.Release = p.Release
		reported[id] = whole.lastPrediction
		if whole.Open > 0 {
			next.Unclosed[id] = whole.closedByClass
		}
	}
	if next.Score.Sufficient() {
		h.Reported = reported
		h.appendPoint(next)
	}
	return nil
}

// loggedHeadline returns the result of the recently finished periods, or nil for too few outcomes.
func (h history) loggedHeadline(now time.Time) *livequality.Headline {
	of := func(some []loggedPeriod) *livequality.Headline {
		periods, open, closed := countOutcomes(some)
		line := h.worstRecord(periods).Headline
		if line != nil {
			line.Logged, line.OpenShare = true, float64(open)/float64(open+closed)
			line.Earlier = !slices.ContainsFunc(periods, func(p Period) bool { return p.Release == h.Release })
		}
		return line
	}
	finished := slices.DeleteFunc(slices.Clone(h.Log.Periods),
		func(p loggedPeriod) bool { return p.isUnfinished() || now.Sub(p.Finished) > laterDays*day })
	sinceFix := slices.DeleteFunc(slices.Clone(finished),
		func(p loggedPeriod) bool { return p.Release < h.Fixed })
	return cmp.Or(of(sinceFix), of(finished))
}

func (l logResults) addInputs(m *choirv1.ModelCondition) {
	late := l.Inputs.Late()
	m.LateInputs = late[:min(len(late), livequality.MaxLateInputs)]
	m.StaleHistory = l.Inputs.StaleHistory
}
