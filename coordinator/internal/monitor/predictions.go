package monitor

import (
	"fmt"
	"slices"

	"choir.example/internal/alerts"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	choirv1 "choir.example/proto/choir/v1"
)

// maxLateInputs limits the names in one alert, since every node could report different ones.
const maxLateInputs = 32

// logFindings collects what the nodes' prediction logs show about one model.
type logFindings struct {
	lateInputs            []string
	lateNodes, staleNodes []string
}

func (f *logFindings) add(node string, m *choirv1.ModelCondition) {
	for _, input := range m.LateInputs {
		if len(f.lateInputs) < maxLateInputs && !slices.Contains(f.lateInputs, input) {
			f.lateInputs = append(f.lateInputs, input)
		}
	}
	if len(m.LateInputs) > 0 {
		f.lateNodes = append(f.lateNodes, node)
	}
	if m.StaleHistory {
		f.staleNodes = append(f.staleNodes, node)
	}
}

// checkPredictionLogs raises a model's alerts for late inputs and stale history.
func (a *assessor) checkPredictionLogs(v *modelView) {
	raise := func(x alerts.Alert, nodes []string) {
		if len(nodes) > 0 {
			a.add(&choirv1.Concern{Kind: x.Code, Critical: x.Code == overview.LateInput, Model: v.Model,
				Job: v.Job, Text: overview.Nodes(nodes) + ": " + x.Text}, x.Advice(), nodes...)
		}
	}
	raise(alerts.LateInputs(v.Model, v.Job, v.logs.lateInputs), v.logs.lateNodes)
	raise(alerts.StaleHistory(v.Model), v.logs.staleNodes)
}

// unloggedNote returns a line about the live metrics that score imported rows, if there are any.
func (a *assessor) unloggedNote() []string {
	var models, nodes []string
	for _, v := range a.views {
		for _, s := range v.series {
			m := s.Condition
			// Recommenders have no prediction log.
			if v.Live != nil && !m.Logged && m.Metric != "ndcg@10" && a.isRecent(m.Days[len(m.Days)-1]) {
				models, nodes = append(models, v.Model), append(nodes, s.Node)
			}
		}
	}
	if len(models) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("served predictions of %s: on %s, the live metric scores imported "+
		"rows instead", overview.Names(sortedSet(models)), format.Count(len(sortedSet(nodes)), "node"))}
}
