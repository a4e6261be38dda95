// Package eval provides the metrics, baselines, statistical tests and confidence intervals that are
// used to evaluate and compare models. It does not train models or set policy: callers pass their
// own thresholds and caps. It does not validate arguments; the public metric functions in package
// model do.
//
// # Metrics
//
// [Evaluation] holds integer sums that can be aggregated exactly across nodes. [AUC], [LogLoss],
// [RMSE] and similar functions need all predictions in one place. Classifier outputs are logits:
// one per example for a binary label with targets 0 and 1, or one per class with class indexes as
// targets. [Baseline] provides the predictions of a model that ignores its features.
//
// # Where two models are compared
//
// Each threshold z is a number of standard errors.
//
//   - A node votes against a candidate model in a review: [Comparison], z = 2
//     (internal/eval/review).
//   - A node rejects a release: Comparison, z = 3, or z = 1 while an earlier rejection is in force
//     (node/internal/acceptance).
//   - choir try selects a node's local model: Comparison, z = 1 (internal/workflow/tryout).
//   - choir try reports its verdict: [ClusteredInterval], 95 %, with at least 5 clusters
//     (internal/workflow/tryout).
//   - A personal model selects its blend: [Sample.MeanAboveZero], z = 2 for the scale of the
//     residual trees and 1.5 for the weight of the local trees (internal/predict/personal).
//   - A canary is held back: [ProportionHigher], z = 2, with at least 5 events
//     (coordinator/internal/canary).
//   - A recurring job releases a model: [Moments.Exceeds], z = 0, or 1.5, -0.5 or -1 for a trial
//     (coordinator/state, with the margins from internal/eval/review).
//   - A variant passes its quality gate: [LossOfAUCWithin] and other limits, with no significance
//     test (internal/eval/gate).
//   - Early stopping selects the best round: a minimum gain, with no significance test
//     (internal/eval/stopping).
//   - A live metric has degraded relative to each node's median: z = 4.5 for the fleet and 5.5 for
//     a single node (internal/eval/livequality).
//
// All callers of Comparison also require the mean loss to rise by 1 %; see review.Loss.MinEffect.
//
// The log loss of one row is capped at 64 nats in an Evaluation and in a review, at 16.1 in
// personal models (a probability of 1e-7) and at 13.8 in choir replay (1e-6).
//
// Coordinators repeat decisions based on an Evaluation or on [Moments] when they replay the Raft
// log, so the integer arithmetic of these two types must never change.
package eval
