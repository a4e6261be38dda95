package tryout

import (
	"context"

	"choir.example/internal/eval/scorecard"
	"choir.example/model"
)

// addPooled trains and tests m's kind of model on the rows of all nodes.
func (m *Model) addPooled(ctx context.Context, c Config, nodes []node) error {
	t := &trial{Config: c, name: "pooled " + m.Name, job: m.Job, runs: 1}
	t.updateProgress(func() { t.round = m.Rounds })
	pooled, err := t.trainCentral(ctx, m.data)
	if err != nil {
		return err
	}
	m.Pooled = m.testOnAll(nodes, pooled.Model)
	m.pooledCurve = pooled.curve
	return nil
}

// testOnAll returns the metrics of one model on the test rows of all nodes.
func (s scorer) testOnAll(nodes []node, m *model.Model) Metrics {
	var perNode []scorecard.Scores
	for i := range nodes {
		perNode = append(perNode, s.test(&nodes[i], nodes[i].predictor(m)))
	}
	return scorecard.Combine(s.Task, perNode...)
}
