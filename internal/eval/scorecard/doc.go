// Package scorecard is choir's one evaluation procedure. It decides how a model is served for
// scoring, what the baselines are, how nodes are combined, and when a model beats its baseline.
// Callers choose only the rows. docs/explanation/evaluation.md explains the rules to users.
//
// A caller that has the rows of all nodes, such as choir try, keeps a score for each row:
//
//	s, err := scorecard.For(release)
//	served[node] = s.Score(test, scorecard.Served(release.Predictor(), personalModel))
//	baselines[node] = s.ScoreBaselines(test, known)
//	strongest, scores := scorecard.Strongest(s.Task, baselines)
//	gain := scorecard.Compare(s.Task, served, scores, origins)
//	verdict := scorecard.Decide(origins.Size(), gain.Lead()).Verdict
//
// A node streams its rows through a [Sheet], whose [Card] has only sums:
//
//	sheet.Add(batch, served)      // on each node
//	all = all.Plus(sheet.Card(0)) // on the leader
//	summary := all.Summary(kind, metric, scorecard.Confidence)
//
// Every verdict comes from [Decide].
//
// To add a baseline, extend [BaselinesOf] and [Scorer.Baselines], or a [Log] for a model that
// predicts from a node's log. A new kind of label also needs [CardFigures] and a rule in live.go. No
// result of this package decides whether a model is released.
package scorecard
