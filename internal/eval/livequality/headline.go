package livequality

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	choirv1 "choir.example/proto/choir/v1"
)

// OwnerDays is the number of days that the live metrics for a node's owner cover.
const OwnerDays = 30

// The values of Headline.Source.
const (
	SourceLive       = "live"
	SourceValidation = "validation"
)

// Headline compares what one node serves with its strongest baseline on the same rows. It may
// describe a personal model, so it must stay on the node.
type Headline struct {
	Source       string            `json:"source"`
	Rows         int64             `json:"rows,omitempty"` // only if live, or for a recommender
	Metric       string            `json:"metric"`         // a key, such as auc
	Title        string            `json:"title"`
	Served       float64           `json:"value"`
	Baseline     float64           `json:"baseline"`
	BaselineName string            `json:"baseline_name"`
	Verdict      scorecard.Verdict `json:"verdict"`
	// Worse is true if the model is clearly worse than the baseline. Verdict is then NotBetter.
	Worse bool `json:"clearly_worse,omitempty"`
	// These are set only for a rare boolean label.
	AveragePrecision  float64 `json:"average_precision,omitempty"`
	BaselinePrecision float64 `json:"baseline_precision,omitempty"`
	Baskets           bool    `json:"baskets,omitempty"` // true if Rows counts baskets
	Events            bool    `json:"events,omitempty"`  // true if Rows counts predicted events
	// Logged is true if a live metric scores logged predictions, and false if it scores imported rows.
	// OpenShare is the fraction of the same days' predictions that have no outcome yet.
	Logged    bool    `json:"logged,omitempty"`
	OpenShare float64 `json:"open_share,omitempty"`
	Earlier   bool    `json:"earlier_releases,omitempty"` // the served release made none of them
}

// NewHeadline converts one node's scorecard.
func NewHeadline(source string, kind schemas.Kind, m *choirv1.Scorecard) *Headline {
	h := &Headline{Source: source, Metric: m.Metric, Verdict: scorecard.Verdict(m.Verdict),
		Served: float64(m.Model) / 1e6, Baseline: float64(m.Baseline) / 1e6,
		AveragePrecision:  float64(m.AveragePrecision) / 1e6,
		BaselinePrecision: float64(m.BaselinePrecision) / 1e6}
	h.BaselineName = scorecard.Baseline(m.Strongest).NameOnNode(m.Metric)
	for _, f := range scorecard.CardFigures(kind) {
		if f.Key == m.Metric {
			h.Title = f.Title
		}
	}
	return h
}

// Log returns the kind of log of a basket recommender, and nil for other models.
func (h Headline) Log() *scorecard.Log {
	if !h.Baskets && !h.Events {
		return nil
	}
	return scorecard.LogIf(h.Events)
}

// String formats the headline as one line.
func (h Headline) String() string {
	own, base := format.MetricPair(h.Served, h.Baseline)
	text, unit := fmt.Sprintf("%s %s, baseline %s (%s)", h.Title, own, base, h.BaselineName), "row"
	if h.BaselinePrecision > 0 {
		own, base = format.MetricPair(h.AveragePrecision, h.BaselinePrecision)
		text += fmt.Sprintf(", average precision %s, baseline %s", own, base)
	}
	if log := h.Log(); log != nil {
		unit = log.Unit
	}
	switch {
	case h.Logged:
		unit = "outcome"
		text = fmt.Sprintf("live %s, on %s", text, format.Count(h.Rows, "served prediction"))
		if h.Earlier {
			text += " of earlier releases"
		}
		if h.OpenShare > 0 {
			text += fmt.Sprintf(" (%.0f %% still open)", 100*h.OpenShare)
		}
	case h.Source == SourceLive:
		text = fmt.Sprintf("live %s, on %s that arrived in the last %d days", text,
			format.Count(h.Rows, unit), OwnerDays)
	default:
		text += ", on this node's held-out validation " + unit + "s"
	}
	if h.Worse {
		return text + ": clearly worse than the baseline"
	}
	return text + map[scorecard.Verdict]string{scorecard.Better: ": better than the baseline",
		scorecard.NotBetter:  ": not clearly better than the baseline",
		scorecard.TooFewRows: ": too few " + unit + "s for a verdict"}[h.Verdict]
}

// Record holds a node's live results for choir node compare. It must stay on the node too.
type Record struct {
	// Headline scores imported rows, as do the cards. Logged scores logged predictions; it may be nil.
	Headline, Logged *Headline
	// Served is the card behind Headline, and Shared its Model field without personalisation.
	Served scorecard.Card
	Shared scorecard.Pair
	// OverLocal has the local model as its baseline, on the rows that arrived while there was one.
	OverLocal scorecard.Card
	Current   bool // whether enough of the rows arrived after the current release
}
