package tryout

import (
	"choir.example/internal/eval/scorecard"
	"choir.example/model"
	"choir.example/simulate/dataset"
)

// Metrics and Gain are the types of the numbers in a Result.
type (
	Metrics = scorecard.Metrics
	Gain    = scorecard.Gain
)

// scorer scores predictions for the nodes' rows in a data set.
type scorer struct {
	scorecard.Scorer `json:"-"`
	data             *dataset.Dataset
}

// newScorer returns the scorer for a model with the column statistics of d.
func newScorer(m *model.Model, d *dataset.Dataset) (scorer, error) {
	s, err := scorecard.For(m)
	s.Stats = d.Statistics
	all := scorecard.NewKnown(d.Schema)
	all.Add(d.TrainRows)
	return scorer{s.Comparing(all), d}, err
}

func (s scorer) test(n *node, p scorecard.Predictor) scorecard.Scores {
	scores := s.Score(scorecard.Batch{Rows: pick(s.data.TestRows, n.test),
		Has: pick(s.data.TestHas, n.test), Naive: n.naive}, p)
	scorecard.AddMisses(s.data.LabelKind(), &scores.Sums, n.unlisted)
	return scores
}

func (s scorer) validation(n *node, p scorecard.Predictor) scorecard.Scores {
	return s.Score(scorecard.Batch{Rows: pick(s.data.ValidationRows, n.validation),
		Has: pick(s.data.ValidationHas, n.validation)}, p)
}

// gain returns the improvement of one model over another on the test rows of the given nodes.
func (s scorer) gain(nodes []node, with, without []scorecard.Scores) *Gain {
	return scorecard.Compare(s.Task, with, without, s.origins(nodes))
}

// origins describes the nodes' test rows.
func (s scorer) origins(nodes []node) scorecard.Origins {
	origins := scorecard.Origins{Schema: s.data.Schema}
	for _, n := range nodes {
		for _, r := range n.testRecords {
			origins.Rows = append(origins.Rows,
				scorecard.Origin{Row: r.row, Time: r.time, Series: r.series, Group: r.group})
		}
	}
	return origins
}
