package alerts

import (
	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/overview"
	"choir.example/internal/protocol/alertcode"
	choirv1 "choir.example/proto/choir/v1"
)

// Codes reduces alerts to what a masked node may report. It drops those that have no code.
func Codes(all []Alert) (codes []*choirv1.AlertCode) {
	for _, a := range all {
		c := &choirv1.AlertCode{Code: a.Code, Subject: a.Model}
		if alertcode.IsAboutTable(a.Code) {
			c.Subject = a.Table
		}
		if a.Code == overview.Baseline && a.Critical {
			c.Code = alertcode.Worse
		}
		codes = append(codes, c)
	}
	return livequality.LimitCodes(codes)
}

// OfCode returns the alert that a code stands for, without a fix.
func OfCode(c *choirv1.AlertCode) Alert {
	a := Alert{Code: c.Code, Model: c.Subject}
	if alertcode.IsAboutTable(c.Code) {
		a = Alert{Code: c.Code, Table: c.Subject}
	}
	switch c.Code {
	case alertcode.Import:
		a.Text = "the last import into " + a.Table + " was rejected, or imports have stopped"
	case alertcode.Labels:
		a.Text = "rows of " + a.Table + " do not get their final labels"
	case alertcode.History:
		a.Text = "the history of " + a.Model + " is stale or incomplete"
	case alertcode.LateInput:
		a.Critical = true
		a.Text = "an input of " + a.Model + " changes after the prediction, together with the " +
			"label, so the validation metric is not real"
	case alertcode.Drift:
		a.Text = "a column of " + a.Model + " differs from the training rows"
	case alertcode.Quality:
		a.Text = "the live metric of " + a.Model + " has fallen"
	case alertcode.Baseline:
		a.Text = "model " + a.Model + " is not clearly better than its baseline"
	case alertcode.Worse:
		a.Code = overview.Baseline
		a.Critical = true
		a.Text = "model " + a.Model + " is clearly worse than its baseline"
	}
	return a
}
