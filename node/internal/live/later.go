package live

import (
	"fmt"
	"strings"

	"choir.example/internal/format"
	"choir.example/node/internal/compare"
)

const laterDays = 30

// Later compares a node's models on the rows of the last 30 days. Each row came after the models
// that answered it, so it trained and chose none of them.
type Later struct {
	Figure   string   `json:"figure"` // the metric, such as AUC
	Rows     int64    `json:"rows"`
	Shared   float64  `json:"shared"`
	Alone    *float64 `json:"alone,omitempty"`
	Personal *float64 `json:"personal,omitempty"`
}

// Later returns the comparison of the kinds of models that the node has now; nil if too few rows
// have come.
func (w *Watch) Later(name string) *Later {
	if w.Server == nil {
		return nil
	}
	m, _ := w.Server.Model(name)
	if m == nil {
		return nil
	}
	wanted := models{w.Evaluator.PersonalOf(m) != nil, w.Evaluator.AloneOf(m) != nil}
	h, _ := w.of(name)
	var sum Period
	for _, p := range h.all() {
		has := p.models()
		if w.Now().Sub(p.Day) <= laterDays*day && (has.personal || !wanted.personal) &&
			(has.alone || !wanted.alone) {
			sum = sum.plus(p)
		}
	}
	shared := sum.Shared.Value(h.Metric)
	if !sum.Shared.Tells() {
		return nil
	}
	l := &Later{Figure: h.Title, Rows: sum.Shared.Rows, Shared: *shared}
	if wanted.alone {
		l.Alone = sum.Alone.Value(h.Metric)
	}
	if wanted.personal {
		l.Personal = sum.Personal.Value(h.Metric)
	}
	return l
}

// String says it, such as "AUC alone .811, shared .692, personal .824 on 4,310 later rows of the
// last 30 days".
func (l Later) String() string {
	var parts []string
	names := []string{"alone ", "shared ", "personal "}
	for i, value := range []*float64{l.Alone, &l.Shared, l.Personal} {
		if value != nil {
			parts = append(parts, names[i]+compare.FormatMetric(*value))
		}
	}
	return fmt.Sprintf("%s %s on %s of the last %d days", l.Figure, strings.Join(parts, ", "),
		format.Count(l.Rows, "later row"), laterDays)
}
