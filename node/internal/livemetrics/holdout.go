package livemetrics

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/format"
	"choir.example/internal/present/metricfmt"
	"choir.example/model"
)

const laterDays = livequality.OwnerDays

// Later holds a comparison of a node's models on the rows that arrived in the last 30 days. Each
// model is evaluated only on rows that are newer than the model, and so were not used to train or
// select it. The fields `Shared`, `Alone` and `Personal` hold the metrics of the federated, local
// and personal models.
type Later struct {
	Figure   string   `json:"figure"` // name of the metric, such as AUC
	Rows     int64    `json:"rows"`
	Shared   float64  `json:"shared"`
	Alone    *float64 `json:"alone,omitempty"`
	Personal *float64 `json:"personal,omitempty"`
	// LeftOut is the number of rows that were skipped because one of the compared models did not
	// exist when they arrived.
	LeftOut int64 `json:"left_out,omitempty"`
	// Baskets holds all metrics of a basket recommender. Rows then counts baskets or events.
	Baskets *metricfmt.Baskets `json:"baskets,omitempty"`
}

// Later compares the node's federated, local and personal versions of the named model on recently
// arrived rows. It omits versions that the node does not have. It returns nil if too few rows have
// arrived.
func (w *Monitor) Later(name string) *Later {
	h, _ := w.historyOf(name)
	periods := w.recent(h)
	if len(periods) == 0 {
		return nil
	}
	// Include the local and personal models only if the node has loaded them. A stopped node has no
	// models loaded, so in that case include the models that were evaluated most recently.
	wanted := periods[len(periods)-1].models()
	if m := w.served(name); m != nil && !h.Baskets {
		wanted = models{w.Evaluator.PersonalModel(m) != nil, w.Evaluator.LocalModel(m) != nil}
	}
	var sum Period
	var others int64
	for _, p := range periods {
		if has := p.models(); (has.personal || !wanted.personal) && (has.local || !wanted.local) {
			sum = sum.plus(p)
		} else {
			others += p.Shared.Rows
		}
	}
	shared := sum.Shared.Value(h.Metric)
	if !sum.Shared.Sufficient() {
		return nil
	}
	l := &Later{Figure: h.Title, Rows: sum.Shared.Rows, Shared: *shared, LeftOut: others,
		Baskets: sum.Baskets.metrics()}
	if wanted.local {
		l.Alone = sum.Local.Value(h.Metric)
	}
	if wanted.personal {
		l.Personal = sum.Personal.Value(h.Metric)
	}
	return l
}

// recent returns a copy of the periods of the last laterDays days.
func (w *Monitor) recent(h history) []Period {
	return slices.DeleteFunc(slices.Clone(h.all()),
		func(p Period) bool { return w.Now().Sub(p.Day) > laterDays*day })
}

// served returns the named model's release that is in use, or nil if there is none.
func (w *Monitor) served(name string) (m *model.Model) {
	if w.Server != nil {
		m, _ = w.Server.Model(name)
	}
	return m
}

// String formats the comparison, such as "AUC local 0.811, federated 0.692, personal 0.824 on 4,310
// new rows that arrived in the last 30 days".
func (l Later) String() string {
	if l.Baskets != nil {
		return strings.Join(l.Baskets.Lines(
			fmt.Sprintf("%s on the %ss that arrived in the last %d days", l.Figure, l.Baskets.Log().Unit,
				laterDays)), "\n")
	}
	var parts []string
	names := []string{"local ", "federated ", "personal "}
	for i, value := range []*float64{l.Alone, &l.Shared, l.Personal} {
		if value != nil {
			parts = append(parts, names[i]+format.Metric(*value))
		}
	}
	line := fmt.Sprintf("%s %s on %s that arrived in the last %d days", l.Figure,
		strings.Join(parts, ", "), format.Count(l.Rows, "new row"), laterDays)
	if l.LeftOut > 0 {
		line += fmt.Sprintf("; excluded %s that arrived while one of the models was unavailable",
			format.Count(l.LeftOut, "other row"))
	}
	return line
}
