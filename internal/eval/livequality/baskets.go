package livequality

import (
	"math"

	"choir.example/internal/eval/scorecard"
	choirv1 "choir.example/proto/choir/v1"
)

// WithBaselines returns the score with the given means for a basket recommender's baselines.
func (s Score) WithBaselines(popularity, buyAgain float64) Score {
	s.Popularity, s.BuyAgain = s.Weight*popularity, s.Weight*buyAgain
	return s
}

// AddBaselines completes the point that AddPoint has added for a basket recommender.
func AddBaselines(m *choirv1.ModelCondition, s Score) {
	m.Popularity = append(m.Popularity, rounded(m.Metric, s.Popularity/s.Weight))
	m.BuyAgain = append(m.BuyAgain, rounded(m.Metric, s.BuyAgain/s.Weight))
}

// HasBaselines reports whether a report has valid baselines for all its points, and so is about a
// basket recommender.
func HasBaselines(m *choirv1.ModelCondition) bool {
	n := len(m.GetDays())
	ok := n > 0 && len(m.Popularity) == n && len(m.BuyAgain) == n
	for i := 0; ok && i < n; i++ {
		ok = min(m.Popularity[i], m.BuyAgain[i]) >= 0 && max(m.Popularity[i], m.BuyAgain[i]) <= 1
	}
	return ok
}

// LogOf returns the kind of log that a report's points were measured on, or nil if it is not about a
// basket recommender.
func LogOf(m *choirv1.ModelCondition) *scorecard.Log {
	if !HasBaselines(m) {
		return nil
	}
	return scorecard.LogIf(m.Events)
}

func (s Score) baselines(log *scorecard.Log) []*choirv1.Figure {
	mean := func(sum float64) int64 { return int64(math.Round(1e6 * sum / s.Weight)) }
	return []*choirv1.Figure{{Key: "popularity", Title: "popularity", Millionths: mean(s.Popularity)},
		{Key: log.Own.Key, Title: log.Own.Name, Millionths: mean(s.BuyAgain)}}
}
