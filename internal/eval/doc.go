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
// The thresholds z are in standard errors.
//
//   - A node votes against a candidate in a review: [Comparison], z = 2 (internal/eval/review).
//   - A node refuses a release: Comparison, z = 3, or 1 while a refusal stands
//     (node/internal/acceptance).
//   - choir try picks a node's local model: Comparison, z = 1 (internal/workflow/tryout).
//   - choir try gives its verdict: [ClusteredInterval], 95 %, from 5 clusters
//     (internal/workflow/tryout).
//   - A personal model selects its blend: [Sample.MeanAboveZero], z = 2 for the step and 1.5 for
//     the weight (internal/predict/personal).
//   - A canary is held back: [ProportionHigher], z = 2, from 5 events
//     (coordinator/internal/canary).
//   - A recurring job releases a model: [Moments.Exceeds], z = 0; for a trial 1.5, -0.5 or -1
//     (coordinator/state, with the margins of internal/eval/review).
//   - A variant passes its gate: [LossOfAUCWithin] and other limits, without a test
//     (internal/eval/gate).
//   - Early stopping picks the best round: a minimum gain, without a test (internal/eval/stopping).
//   - A live metric has degraded: against each node's median, z = 4.5 for the fleet and 5.5 for
//     one node (internal/eval/livequality).
//
// All callers of Comparison also require the mean loss to rise by 1 %; see review.Loss.MinEffect.
//
// The log loss of one row is capped at 64 nat in an Evaluation and a review, at 16.1 in personal
// models (a probability of 1e-7) and at 13.8 in choir replay (1e-6).
//
// Coordinators replay decisions on an Evaluation and on [Moments] from their logs, so the integer
// arithmetic of these two must never change.
package eval
