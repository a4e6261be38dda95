package alerts

import (
	"fmt"
	"strings"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/advice"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

// LateInputs returns the alert for ModelCondition.LateInputs. It replaces the drift alerts of these
// inputs and the model's live quality alerts, which have the same cause. `job` may be "".
func LateInputs(model, job string, inputs []string) Alert {
	subject, fix := "input %s of %s changes", livequality.RemoveInputHint(job)
	if len(inputs) > 1 {
		subject, fix = "inputs %s of %s change", advice.New("remove them together: ", fix)
	}
	return Alert{Code: overview.LateInput, Model: model,
		Text: fmt.Sprintf(subject, strings.Join(inputs, ", "), model) + " after the prediction, " +
			"together with the label, so the validation metric is not real",
	}.WithFix(fix, "; but if the value is known when you predict, send it instead")
}

// StaleHistory returns the alert for ModelCondition.StaleHistory.
func StaleHistory(model string) Alert {
	return Alert{Code: overview.History, Model: model,
		Text: "predictions of " + model + " were worse because their history was incomplete",
		Fix: "import or post the newest rows before predicting, and send the ids and the time with " +
			"each request; the alert ends when a later day's predictions have their outcomes"}
}

// Drift collects the drift reports for one column.
type Drift struct {
	InRows  bool // whether stored rows have drifted, and not only prediction requests
	Unknown bool // whether there are values that the model does not know
}

// Add includes a report.
func (d *Drift) Add(c *choirv1.DriftedColumn) {
	d.InRows, d.Unknown = d.InRows || !c.Requests, d.Unknown || c.How == "unknown"
}

// Describe returns the start of the alert's text, and its fix. `learn` says how the job can learn
// the new values. `job` may be "".
func (d Drift) Describe(column, models, job string, learn advice.Text) (string, advice.Text) {
	text := "column " + column + " of " + models
	if d.InRows {
		return text + " has drifted", advice.New("if the data source (a calling application or an ",
			"export) has changed, for example to another unit, correct the source and replace the ",
			"affected imports; if the values are correct, ", learn)
	}
	// New rows that still resemble the training rows point to training-serving skew.
	text += " differs from the training rows"
	if d.Unknown {
		return text, advice.New("check how the application spells the values; if they are new, ",
			"import rows that have them; then ", learn)
	}
	return text, livequality.SkewHint(job)
}
