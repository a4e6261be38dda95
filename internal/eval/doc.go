// Package eval provides the metrics, baselines, statistical tests and confidence intervals that are
// used to evaluate and compare models. It does not train models or set policy: callers pass their
// own thresholds and caps. It does not validate arguments; the public metric functions in package
// model do.
//
// # Metrics
//
// [Evaluation] holds integer sums that can be aggregated exactly across nodes. [AUC], [LogLoss],
// [RMSE] and similar functions need all predictions in one place. [Baseline] provides the
// predictions of a model that ignores its features.
//
// Classifier outputs are logits. A binary label has one logit per example, and its targets are 0
// and 1. A multiclass label has one logit per class, and its targets are class indexes.
//
// Evaluations and reviews cap the log loss of one row at 64 nats. Personal models cap it at 16.1
// nats, which corresponds to a probability of 1e-7. `choir simulate replay` caps it at 13.8 nats,
// or a probability of 1e-6.
//
// Coordinators repeat decisions based on an Evaluation or on [Moments] when they replay Raft entries
// of protocol 7 or older, so the integer arithmetic of these two types must never change.
//
// # Where two models are compared
//
// [Comparison] tests whether one model has a higher loss than another. All its callers require a
// difference of at least 1 % of the mean loss (see review.Loss.MinEffect). Each also requires a
// number of standard errors:
//
//   - In a review, a node votes against a candidate model at 2 standard errors
//     (internal/eval/review).
//   - A node rejects a release at 3 standard errors. While an earlier rejection is in force, 1 is
//     enough (node/internal/acceptance).
//   - `choir try` selects a node's local model at 1 standard error (cmd/choir/internal/workflow/tryout).
//   - An alert is critical if a model trails its baseline by 4.5 standard errors and by 10 %
//     (internal/eval/scorecard). Reports hold only means, so it uses [CompareMeans].
//
// Other decisions use other significance tests:
//
//   - A verdict against a baseline or local training uses a confidence interval, such as
//     [ClusteredInterval], which needs at least 5 clusters. scorecard.Decide turns every test
//     against a baseline into a verdict (internal/eval/scorecard).
//   - A personal model chooses how to combine its parts with [Sample.MeanAboveZero]. It requires 2
//     standard errors when it scales the residual trees, and 1.5 when it weights the local trees
//     (internal/predict/personal).
//   - A canary is held back if [ProportionHigher] finds a difference of 2 standard errors. At least
//     5 events are required (coordinator/internal/canary).
//   - The release gate holds a model that trails the served one by 2.5 standard errors, or its baseline
//     by 3 (internal/eval/releasegate).
//   - A recurring job uses [Moments.Exceeds] to decide whether to release a model
//     (internal/eval/releasegate). The required margin is normally 0. A trial needs 1.5, -0.5 or -1
//     standard errors, depending on its kind (internal/eval/review).
//   - Live metrics are compared with each node's median. A drop is significant at 4.5 standard
//     errors for all nodes together, and at 5.5 for a single node (internal/eval/livequality).
//   - A release with a pooled baseline must lead it by 3 standard errors, and by enough
//     for [Chance.Beaten] (internal/eval/baseline).
//
// Two decisions use no significance test:
//
//   - Quality gates apply fixed limits to a variant, such as [LossOfAUCWithin]
//     (internal/eval/gate).
//   - Early stopping requires a minimum gain (internal/eval/stopping).
package eval
