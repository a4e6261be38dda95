package livemetrics

import (
	"cmp"
	"math"
	"slices"
	"time"

	"choir.example/internal/eval/livequality"
	choirv1 "choir.example/proto/choir/v1"
)

// point is one value of a live metric that may be sent to the coordinators. No row contributes to
// more than one point, so subtracting two points reveals nothing about individual rows.
type point struct {
	Day     time.Time         `json:"day"` // day on which the newest row in Score arrived
	Score   livequality.Score `json:"score"`
	Release uint64            `json:"release"` // release served on that day
	Card    sharedCard        `json:"card,omitzero"`
	// Unclosed has the outcomes of each logged period that still had open predictions.
	Unclosed map[string]classCounts `json:"unclosed,omitempty"`
}

// pendingWith adds the score of period p to the score that has not been reported yet (h.Pending),
// and returns the total. It leaves out p in three cases:
//
//   - The points come from the prediction log.
//   - The metrics of p's release must not be sent to the coordinators.
//   - The metric is undefined on p's rows, for example because they all have the same class.
//
// Rows that are left out do not count towards the minimum for a report (livequality.MinRows).
func (h *history) pendingWith(p Period) point {
	if p.Shared.Weight == 0 || p.Release <= h.Withheld || h.Log.InUse {
		return h.Pending
	}
	return point{Day: p.Day, Score: h.Pending.Score.Plus(p.Shared), Release: p.Release,
		Card: h.Pending.Card.plus(p.reported)}
}

// Withhold permanently stops the node from sending a model's live metrics to the coordinators. It
// applies to all releases up to and including the given version.
func (w *Monitor) Withhold(name string, version uint64) {
	if h, known := w.historyOf(name); !known || version <= h.Withheld {
		return
	}
	w.updateHistory(name, func(h *history) { h.withhold(version) })
}

// Withholds reports whether the live metrics of a release must stay on the node.
func (w *Monitor) Withholds(name string, version uint64) bool {
	h, _ := w.historyOf(name)
	return version <= h.Withheld
}

func (h *history) withhold(version uint64) {
	if version > h.Withheld {
		h.Withheld, h.Points, h.Pending = version, nil, point{}
	}
}

// addPoint appends a live metric value to h.Points, the list that is sent to the coordinators. The
// value is computed only from rows that no earlier point includes. addPoint does nothing if there
// are too few such rows, or if the list already has a point for the same day.
func (h *history) addPoint() {
	next := h.Pending
	if h.open != nil {
		next = h.pendingWith(*h.open)
	}
	if !next.Score.Sufficient() || !next.Day.After(h.LastPointDay) {
		return
	}
	h.closeOpen()
	h.ReportedUntil = h.Mark.Arrived
	h.appendPoint(next)
}

func (h *history) appendPoint(next point) {
	kept := h.Points[max(len(h.Points)-livequality.MaxPoints+1, 0):]
	h.Points, h.Pending, h.LastPointDay = append(slices.Clip(kept), next), point{}, next.Day
}

// Condition returns a model's live metrics and drift alerts for the coordinators. The caller must
// check that the node may report information about its rows.
func (w *Monitor) Condition(name string) *choirv1.ModelCondition {
	h, _ := w.historyOf(name)
	m := &choirv1.ModelCondition{Model: name, Metric: h.Metric, Logged: h.Log.InUse,
		Events: h.Events}
	withheld := func(p loggedPeriod) bool { return p.Release <= h.Withheld }
	if !slices.ContainsFunc(h.Log.recent(w.Now()), withheld) {
		h.Log.addInputs(m)
	}
	for i, f := range h.Points {
		livequality.AddPoint(m, livequality.DayOf(f.Day), f.Score)
		if h.Baskets {
			livequality.AddBaselines(m, f.Score)
		}
		// After an upgrade, a card may cover only a few of its point's rows.
		whole := f.Card.Outcomes == f.Score.Rows && f.Card.Card.Weight > 0
		if whole && i >= len(h.Points)-livequality.MaxCards {
			livequality.AddCard(m, f.Card.Card, f.Card.OffsetRemoved)
		}
		m.Release = f.Release
	}
	// Skewed inputs come first, so that drift in unimportant columns cannot displace them.
	var skewed []*choirv1.DriftedColumn
	for _, of := range h.newestColumns(w.Now()) {
		for _, c := range of.Columns {
			d := &choirv1.DriftedColumn{Column: c.Name, Requests: of.Requests, How: c.How,
				Percent: 10 * uint32(math.Round(10*c.Drift)), Day: livequality.DayOf(of.Day)}
			switch {
			case c.How == "":
			case c.Skew != "":
				skewed = append(skewed, d)
			default:
				m.Drifted = append(m.Drifted, d)
			}
		}
	}
	slices.SortStableFunc(m.Drifted,
		func(a, b *choirv1.DriftedColumn) int { return cmp.Compare(b.Percent, a.Percent) })
	m.Drifted = append(skewed, m.Drifted...)
	m.Drifted = m.Drifted[:min(len(m.Drifted), livequality.MaxDrifted)]
	return m
}
