package node

import (
	"context"
	"slices"
	"strings"
	"time"

	"choir.example/internal/alerts"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/platform/lowpriority"
	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol/alertcode"
	"choir.example/node/internal/acceptance"
	choirv1 "choir.example/proto/choir/v1"
)

// A masked node reports its open alerts as codes, in place of the figures behind them.

// codeInterval is how often the node looks for the alerts that may need to read rows.
const codeInterval = time.Minute

const awaitsAgreement = "it was promised silence under masks; to agree to them, add " +
	"alert_codes: true to its configuration and restart it"

// isMasked reports whether masks protect any of the node's rows, or once did.
func (n *Node) isMasked() bool { return n.trainer.Silence.Any() || n.trainer.Policy.Masks().On }

// whyNoCodes returns the node's own reason for sending no codes, or "" if it has none.
func (n *Node) whyNoCodes() string {
	switch {
	case n.trainer.HasBudget():
		return "it has a privacy budget"
	case n.trainer.Consent.NoReports:
		return "its owner has set report: false"
	case n.trainer.Silence.Promised() && !n.cfg.AlertCodes:
		return awaitsAgreement
	}
	return ""
}

// offersCodes reports whether the node sends codes if the coordinators allow them.
func (n *Node) offersCodes() bool { return n.isMasked() && n.whyNoCodes() == "" }

// alertCodes returns the codes of the open alerts that the figures in c do not show.
func (n *Node) alertCodes(c *choirv1.Condition, p *reportPermission) []*choirv1.AlertCode {
	if !n.offersCodes() || !p.isValid() || !p.masks.GetAlertCodes() {
		return nil
	}
	now := n.deps.Now()
	shown := alerts.Imports(c.Tables, now)
	open := slices.DeleteFunc(alerts.Imports(n.tableConditions(), now), func(a Alert) bool {
		return slices.ContainsFunc(shown, func(b Alert) bool { return a.Table == b.Table })
	})
	if labels := n.labelAlertCache.Load(); labels != nil {
		open = append(open, *labels...)
	}
	codes := alerts.Codes(open)
	for _, code := range n.trainer.Silence.ModelCodes() {
		if n.needsCode(c, code) {
			codes = append(codes, code)
		}
	}
	return livequality.LimitCodes(codes)
}

// needsCode reports whether the figures in c cannot show the alert behind a model's code.
func (n *Node) needsCode(c *choirv1.Condition, code *choirv1.AlertCode) bool {
	if !slices.ContainsFunc(c.Models,
		func(m *choirv1.ModelCondition) bool { return m.Model == code.Subject }) {
		return true
	}
	_, ended := n.silenceOfModel(code.Subject)
	return code.Code == alertcode.Drift && driftReaches(livequality.DayOf(n.deps.Now()), ended)
}

// runAlertCodes keeps the codes up to date until ctx is cancelled.
func (n *Node) runAlertCodes(ctx context.Context) {
	for ctx.Err() == nil {
		start := time.Now()
		if n.offersCodes() {
			lowpriority.Run(n.refreshAlertCodes)
		}
		// If ctx is cancelled, the loop condition ends the loop.
		_ = pause.For(ctx, max(codeInterval, acceptance.RestFactor*time.Since(start)))
	}
}

// refreshAlertCodes finds the alerts about labels, and once a day those about models. Coordinators
// choose the models, so each further look could answer another question about the rows.
func (n *Node) refreshAlertCodes() {
	var labels []Alert
	tables, _ := n.tables.All() // tables that cannot be opened count as damage
	for _, table := range tables {
		if n.trainer.ProtectsRows(table.Schema()) {
			labels = append(labels, labelAlerts(table)...)
		}
	}
	n.labelAlertCache.Store(&labels)

	models := n.maskedModels()
	if len(models) == 0 && len(n.trainer.Silence.ModelCodes()) == 0 {
		return
	}
	err := n.trainer.Silence.RenewModelCodes(livequality.DayOf(n.deps.Now()),
		func() []*choirv1.AlertCode { return alerts.Codes(n.modelAlerts(models)) })
	if err != nil {
		n.deps.Log.Warn("the alert codes of the models are out of date", "error", err)
	}
}

// maskedModels returns the schemas of the served models whose rows are masked, or once were.
func (n *Node) maskedModels() map[string]*schemas.Schema {
	models := n.schemasByModel()
	for name, schema := range models {
		if silent, ended := n.silenceOf(schema); !silent && ended.IsZero() {
			delete(models, name)
		}
	}
	return models
}

// codeDisclosures tells the owner of a masked node which codes leave it, or why none do.
func (n *Node) codeDisclosures(c *choirv1.Condition) []string {
	p := n.permission.Load()
	switch why := n.whyNoCodes(); {
	case !n.isMasked():
		return nil
	case why != "":
		return []string{"no alert codes, because " + why}
	case p.isValid() && !p.masks.GetAlertCodes():
		return []string{"no alert codes, because the coordinators allow none"}
	}
	lines := []string{"its open alerts as codes, with the table or model: " +
		strings.Join(alertcode.All(), ", ") + "; those about models change only once a day (UTC)"}
	for _, code := range c.GetCodes() {
		lines = append(lines, "alert code "+code.Code+" for "+code.Subject)
	}
	return lines
}
