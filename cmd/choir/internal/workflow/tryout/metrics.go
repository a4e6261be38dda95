package tryout

import (
	"cmp"

	"choir.example/internal/eval/scorecard"
)

// evaluate scores the trial's federated and local models.
func (t *trial) evaluate(s scorer) *Model {
	shared, labelTask := t.federated.model, s.Task
	m := &Model{Name: t.name, Rounds: t.federated.Rounds, Notes: t.federated.Notes,
		ReleasedRound:  cmp.Or(t.federated.ReleasedRound, t.federated.Rounds),
		scorer:         s,
		federatedCurve: t.federated.Validation, local: t.local}
	p := shared.Predictor()
	var local, validation []scorecard.Scores
	for i := range t.nodes {
		n := &t.nodes[i]
		served, tested := scorecard.Served(p, t.personal[i]), m.test(n, scorecard.Shared(p))
		m.sharedScores = append(m.sharedScores, tested)
		validated := scorecard.CrossValidated(p, t.personal[i])
		if mix := n.mix(shared); mix != nil {
			m.mixes = append(m.mixes, mix)
			served = scorecard.Mixed(p, mix)
			validated = served
			tested = m.test(n, served)
		} else if t.personal[i] != nil {
			m.personalised, tested = true, m.test(n, served)
		}
		if m.local[i] == nil {
			baseline := m.baselines(n)[scorecard.Constant]
			m.local[i] = &localResult{test: m.test(n, baseline),
				validation: m.validation(n, baseline)}
		}
		m.predictors, m.servedScores = append(m.predictors, served), append(m.servedScores, tested)
		local = append(local, m.local[i].test)
		validation = append(validation, m.validation(n, validated))
		m.Nodes = append(m.Nodes, Node{Name: n.name, Rows: len(n.train), TestRows: len(n.test),
			Federated: scorecard.Combine(labelTask, tested), Local: scorecard.Combine(labelTask, local[i])})
	}
	m.Federated = scorecard.Combine(labelTask, m.servedScores...)
	m.Shared = scorecard.Combine(labelTask, m.sharedScores...)
	m.Local = scorecard.Combine(labelTask, local...)
	m.Validation = scorecard.Combine(labelTask, validation...)
	return m
}
