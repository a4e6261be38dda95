// Package eval has the metrics, baselines, statistical tests and confidence intervals with which
// models are measured and compared. It runs no training and sets no policy: callers pass their own
// thresholds and caps. It does not validate arguments; the public metrics of package model do.
//
// # Metrics
//
// [Evaluation] holds integer sums that add up exactly over nodes. [AUC], [LogLoss], [RMSE] and the
// like need all predictions in one place. Classifier outputs are logits: one per example for a
// binary label with targets 0 and 1, or one per class with class indexes as targets. [Baseline]
// gives the predictions of a model that ignores its features.
//
// # Where two models are compared
//
// Thresholds are in standard errors (z).
//
//	decision                  caller in                  test              threshold
//	node votes on a candidate review/node.go             Comparison        z = 2
//	node refuses a release    node/internal/acceptance   Comparison        z = 3; 1 after a refusal
//	try picks a local model   workflow/tryout            Comparison        z = 1
//	try's verdict             workflow/tryout            ClusteredInterval 95 %, from 5 clusters
//	personal model's blend    predict/personal           Sample            z = 2; 1.5 for the weight
//	canary against release    coordinator/.../canary     ProportionHigher  z = 2, from 5 events
//	recurring job releases    coordinator/state          Moments.Exceeds   z = 0, 1.5, -0.5 or -1
//	variant against float32   gate, model/task           LossOfAUCWithin   the job's gate
//	best round, early stop    stopping                   none              the job's minimum gain
//	live metric degrades      livequality                against medians   z = 4.5; 5.5 for one node
//
// The log loss of one row is capped at 64 nat in an Evaluation and a review, at 16.1 in personal
// models (a probability of 1e-7) and at 13.8 in choir replay (1e-6).
//
// Coordinators replay decisions on an Evaluation and on [Moments] from their logs, so the integer
// arithmetic of these two must never change.
package eval
