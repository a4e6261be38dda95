package tryout

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

// Leak is a warning about possible label leakage, raised when a score is suspiciously good.
type Leak struct {
	Column string `json:"column,omitempty"` // the column most likely to leak the label, if known
	// Columns lists all the columns that the model relies on heavily, starting with Column.
	Columns []string `json:"columns,omitempty"`
	Warning string   `json:"warning"`

	finding string // set if Column could be left out
}

const (
	// Label leakage is suspected if a model's skill is at least this high. Skill is 0 for a
	// constant prediction and 1 for a perfect one. A skill of 0.96 corresponds to an AUC of 0.98,
	// or to 1/25 of the constant prediction's RMSE.
	suspectSkill = .96
	// Label leakage is also suspected if a very good model depends on a single column. "Very good"
	// means that the model closes 90% of the gap between a constant prediction and a perfect one.
	// "Depends" means that shuffling the column undoes 80% of that improvement.
	dependentSkill, dependentShare = .9, .8
	// The same two limits for the cross entropy, which falls more slowly. A model with an AUC of 0.98
	// removes about three quarters of it, and one with 0.95 about three fifths.
	suspectEntropySkill, dependentEntropySkill = .75, .6
	// The warning names up to maxSuspects columns, each with at least suspectShare of the highest
	// importance.
	maxSuspects, suspectShare = 5, .2
)

// readsOneText reports whether the only input is a text column. A model is then expected to rely on
// that column.
func readsOneText(s *schemas.Schema) bool {
	inputs := slices.DeleteFunc(slices.Clone(s.Columns), func(c schemas.Column) bool {
		return c.Name == s.Label || !c.Feature()
	})
	return len(inputs) == 1 && inputs[0].Kind == schemas.Text
}

// detectLeak returns a warning if the best model's score suggests label leakage, and otherwise nil.
func (r *Result) detectLeak(nodes []node) *Leak {
	m := r.BestModel
	var plain []scorecard.Scores
	for i := range nodes {
		plain = append(plain, m.test(&nodes[i], m.baselines(&nodes[i])[scorecard.Constant]))
	}
	gain, room := m.gain(nodes, m.servedScores, plain), scorecard.Combine(r.task, plain...).Primary()
	// A wide interval is no excuse, because rare classes widen it even for a perfect model.
	if gain == nil || gain.Value <= 0 || r.Rows.Test < minRows && !gain.ClearlyAbove() {
		return nil
	}
	if !r.task.Figures()[0].Lower {
		room = 1 - room
	}
	var top Importance
	if len(r.Importance) > 0 && !readsOneText(m.data.Schema) {
		top = r.Importance[0]
	}
	skill, suspect, dependent := gain.Value/room, suspectSkill, dependentSkill
	if r.Metric == scorecard.CrossEntropy {
		suspect, dependent = suspectEntropySkill, dependentEntropySkill
	}
	if skill < suspect && (skill < dependent || top.Loss < dependentShare*gain.Value) {
		return nil
	}
	// A series' own past often explains most of it. Only a large gain over the baseline is suspect.
	fromHistory := m.data.Schema.History != nil && strings.HasPrefix(top.Column, historyInput)
	if fromHistory && r.Series != nil &&
		m.Federated.Primary() >= (1-dependentSkill)*r.Baseline.Primary() {
		return nil
	}
	text := fmt.Sprintf("%s %v is suspiciously good. ", r.metricTitle(), m.Federated)
	if top.Column == "" {
		return &Leak{Warning: text + "Check the data for label leakage and for duplicate rows."}
	}
	if fromHistory {
		return &Leak{Warning: text + "The model relies most on the " + top.Column + ". Check that " +
			"labels are known as soon as the horizon or label delay says, and that all inputs are known " +
			"at prediction time."}
	}
	leak := &Leak{Column: top.Column}
	for _, c := range r.mostImportant(maxSuspects, suspectShare) {
		if schemas.ColumnIndex(m.data.Schema, c.Column) >= 0 {
			leak.Columns = append(leak.Columns, c.Column)
		}
	}
	if !isOnlyText(m.data.Schema, top.Column) {
		leak.finding = fmt.Sprintf("%s %v is suspiciously good, and the model relies most on this column",
			r.metricTitle(), m.Federated)
	}
	text += fmt.Sprintf("The model relies most on column %s, which may leak the label. ", top.Column)
	if others := leak.Columns[1:]; len(others) > 0 {
		text += fmt.Sprintf("So may %s. ", strings.Join(others, ", "))
	}
	leak.Warning = text + leakHint(m.data.Schema, top.Column)
	if r.Release != nil {
		leak.Warning = text + "The job must ignore any column that is not known at prediction time."
	}
	return leak
}

// CheckLeak returns an error if a suspiciously good model relies most on an input that is listed in
// r.Unconfirmed.
func (r *Result) CheckLeak() error {
	if r.Leak == nil || r.Leak.finding == "" || !slices.Contains(r.Unconfirmed, r.Leak.Column) {
		return nil
	}
	return infer.Unanswered(infer.LeakQuestion(r.Leak.Column, r.Leak.finding))
}

func isOnlyText(s *schemas.Schema, column string) bool {
	texts := slices.DeleteFunc(slices.Clone(s.Columns),
		func(c schemas.Column) bool { return c.Kind != schemas.Text })
	return len(texts) == 1 && texts[0].Name == column
}

// leakHint returns advice for a column that may leak the label. It does not suggest ignoring the
// only text column, because the model is expected to rely on it.
func leakHint(s *schemas.Schema, column string) string {
	if isOnlyText(s, column) {
		return "Check whether the column contains duplicate texts, or texts written after the label " +
			"was known."
	}
	return "If a column is not known at prediction time, try again with --ignore COLUMN, or move " +
		"the column to the ignore list of the schema."
}
