package state

import (
	"bytes"
	"encoding/json"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/protocol/device"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Speaks returns the protocol version that the coordinators have agreed on. The next log entry is
// applied under the rules of this version.
func (s *State) Speaks() uint32 { return protocol.Of(s.Protocol) }

// fieldFeatures maps each field of a Raft command to the protocol feature that introduced it.
// Fields that are not listed are allowed in every protocol version. Every new field must be added
// here, or TestNewFieldsHaveAVersion fails.
//
// The fields up to protocol.Floor stay listed, because recorded logs contain commands that Apply
// rejected for them.
//
// The adopt_protocol field is deliberately not listed. It activates a new protocol version, so it
// must be allowed while the old version is still in use.
var fieldFeatures = map[protoreflect.FullName]protocol.Feature{
	"choir.v1.JobSpec.protocol":        protocol.NodeRequirements,
	"choir.v1.JobSpec.present_percent": protocol.NodeRequirements,
	"choir.v1.JobSpec.seen_ms":         protocol.NodeRequirements,
	"choir.v1.JobSpec.patience":        protocol.EarlyStopping,
	"choir.v1.JobSpec.release":         protocol.EarlyStopping,

	"choir.v1.JobSpec.every_ms":       protocol.RecurringJobs,
	"choir.v1.JobSpec.every_rounds":   protocol.RecurringJobs,
	"choir.v1.ControlJob.time_ms":     protocol.RecurringJobs,
	"choir.v1.ControlJob.term":        protocol.RecurringJobs,
	"choir.v1.PublishRelease.time_ms": protocol.RecurringJobs,
	"choir.v1.PublishRelease.served":  protocol.RecurringJobs,

	"choir.v1.SubmitJob.by":             protocol.WarmStart,
	"choir.v1.JobSpec.start":            protocol.WarmStart,
	"choir.v1.JobSpec.start_model":      protocol.WarmStart,
	"choir.v1.JobSpec.start_statistics": protocol.WarmStart,
	"choir.v1.ReleaseRef.model":         protocol.WarmStart,
	"choir.v1.ReleaseRef.version":       protocol.WarmStart,

	"choir.v1.EvaluationSum.sums":    protocol.AllLabelKinds,
	"choir.v1.EvaluationSum.figures": protocol.AllLabelKinds,
	"choir.v1.Figure.key":            protocol.AllLabelKinds,
	"choir.v1.Figure.title":          protocol.AllLabelKinds,
	"choir.v1.Figure.millionths":     protocol.AllLabelKinds,
	"choir.v1.Figure.lower":          protocol.AllLabelKinds,

	"choir.v1.CloseRound.cut_ppm":      protocol.OverflowCounts,
	"choir.v1.JobSpec.unseen":          protocol.PredictionRules,
	"choir.v1.JobSpec.alert":           protocol.PredictionRules,
	"choir.v1.JobSpec.unsure":          protocol.PredictionRules,
	"choir.v1.JobSpec.prune_percent":   protocol.SmallVariants,
	"choir.v1.JobSpec.gate_pruned_ppm": protocol.SmallVariants,
	"choir.v1.JobSpec.student":         protocol.SmallVariants,

	"choir.v1.PublishRelease.gate": protocol.ReleaseGate,
	"choir.v1.GateDecision.newest": protocol.ReleaseGate,
	"choir.v1.GateDecision.reason": protocol.ReleaseGate,
	"choir.v1.GateDecision.cause":  protocol.ReleaseGate,
	"choir.v1.OpenRound.has_rival": protocol.ReleaseGate,
	"choir.v1.RollBack.held":       protocol.ReleaseGate,
	"choir.v1.Backtest.worse":      protocol.ReleaseGate,
	"choir.v1.Scorecard.worse":     protocol.ReleaseGate,

	"choir.v1.JobSpec.canary_percent":  protocol.Rollouts,
	"choir.v1.Command.roll_back":       protocol.Rollouts,
	"choir.v1.RollBack.model":          protocol.Rollouts,
	"choir.v1.RollBack.version":        protocol.Rollouts,
	"choir.v1.RollBack.canary_percent": protocol.Rollouts,
	"choir.v1.RollBack.by":             protocol.Rollouts,
	"choir.v1.Command.promote_release": protocol.Rollouts,
	"choir.v1.PromoteRelease.model":    protocol.Rollouts,
	"choir.v1.PromoteRelease.version":  protocol.Rollouts,
	"choir.v1.PromoteRelease.by":       protocol.Rollouts,
	"choir.v1.PromoteRelease.forced":   protocol.Rollouts,

	"choir.v1.SubmitJob.prices":     protocol.PrivacyBudgets,
	"choir.v1.Prices.entry":         protocol.PrivacyBudgets,
	"choir.v1.Prices.round":         protocol.PrivacyBudgets,
	"choir.v1.Prices.budget":        protocol.PrivacyBudgets,
	"choir.v1.AbandonRound.spent":   protocol.PrivacyBudgets,
	"choir.v1.PublishRelease.spent": protocol.PrivacyBudgets,
	"choir.v1.OpenRound.time_ms":    protocol.PrivacyBudgets,
	"choir.v1.Variant.made_up":      protocol.PrivacyBudgets,

	"choir.v1.JobSpec.purpose":            protocol.Officers,
	"choir.v1.Command.decide":             protocol.Officers,
	"choir.v1.Decide.record":              protocol.Officers,
	"choir.v1.Decide.time_ms":             protocol.Officers,
	"choir.v1.Command.require_officer":    protocol.Officers,
	"choir.v1.RequireOfficer.coordinator": protocol.Officers,

	"choir.v1.JobSpec.keep_models":    protocol.Retention,
	"choir.v1.ControlJob.keep_models": protocol.Retention,
	"choir.v1.Command.delete_job":     protocol.Retention,
	"choir.v1.Command.delete_release": protocol.Retention,
	"choir.v1.DeleteJob.job":          protocol.Retention,
	"choir.v1.DeleteJob.time_ms":      protocol.Retention,
	"choir.v1.DeleteRelease.model":    protocol.Retention,
	"choir.v1.DeleteRelease.version":  protocol.Retention,
	"choir.v1.DeleteRelease.time_ms":  protocol.Retention,

	"choir.v1.SubmitJob.routine":        protocol.Routines,
	"choir.v1.ControlJob.routine":       protocol.Routines,
	"choir.v1.JobRoutine.at":            protocol.Routines,
	"choir.v1.JobRoutine.keep_releases": protocol.Routines,
	"choir.v1.JobRoutine.starts_ms":     protocol.Routines,
	"choir.v1.DeleteRelease.surplus":    protocol.Routines,

	"choir.v1.CreateToken.uses":        protocol.ReusableTokens,
	"choir.v1.Command.restore_cluster": protocol.Restores,
	"choir.v1.RestoreCluster.record":   protocol.Restores,

	"choir.v1.JobSpec.schema_blob":  protocol.LargeJobs,
	"choir.v1.JobSpec.min_gain_ppm": protocol.MinGain,

	"choir.v1.SubmitJob.baseline":  protocol.ServedBaselines,
	"choir.v1.ControlJob.baseline": protocol.ServedBaselines,
	"choir.v1.Baseline.version":    protocol.ServedBaselines,
	"choir.v1.Baseline.comparable": protocol.ServedBaselines,
	"choir.v1.Baseline.start":      protocol.ServedBaselines,
	"choir.v1.Baseline.statistics": protocol.ServedBaselines,

	"choir.v1.JobSpec.longest_ms":     protocol.ExtendedAttempts,
	"choir.v1.JobSpec.imported":       protocol.ImportedModels,
	"choir.v1.EvaluationSum.reported": protocol.TrainerExchange,
	"choir.v1.CloseRound.erased_ppm":  protocol.UpdateCodec,
	"choir.v1.CloseRound.steps":       protocol.UpdateCodec,

	"choir.v1.CloseRound.shadow":       protocol.DeltaDownloads,
	"choir.v1.Shadow.blob":             protocol.DeltaDownloads,
	"choir.v1.Shadow.bytes":            protocol.DeltaDownloads,
	"choir.v1.Shadow.derived":          protocol.DerivedShadows,
	"choir.v1.Shadow.difference":       protocol.DeltaDownloads,
	"choir.v1.Shadow.difference_bytes": protocol.DeltaDownloads,

	"choir.v1.Command.fix_groups":    protocol.SecureAggregation,
	"choir.v1.Command.fix_sharers":   protocol.SecureAggregation,
	"choir.v1.FixGroups.key":         protocol.SecureAggregation,
	"choir.v1.FixGroups.term":        protocol.SecureAggregation,
	"choir.v1.FixGroups.blob":        protocol.SecureAggregation,
	"choir.v1.FixGroups.group_of":    protocol.SecureAggregation,
	"choir.v1.FixGroups.groups":      protocol.SecureAggregation,
	"choir.v1.FixGroups.unit":        protocol.SecureAggregation,
	"choir.v1.GroupTerms.threshold":  protocol.SecureAggregation,
	"choir.v1.GroupTerms.hide_among": protocol.SecureAggregation,
	"choir.v1.GroupTerms.colluders":  protocol.SecureAggregation,
	"choir.v1.FixSharers.key":        protocol.SecureAggregation,
	"choir.v1.FixSharers.term":       protocol.SecureAggregation,
	"choir.v1.FixSharers.blob":       protocol.SecureAggregation,
	"choir.v1.FixSharers.sharers":    protocol.SecureAggregation,
	"choir.v1.Charge.confirmations":  protocol.SecureAggregation,
	"choir.v1.Charge.confirmed":      protocol.SecureAggregation,
	"choir.v1.CloseRound.counted":    protocol.SecureAggregation,
	"choir.v1.AbandonRound.waits":    protocol.SecureAggregation,
	"choir.v1.AbandonRound.skip":     protocol.SecureAggregation,
	"choir.v1.AbandonRound.wrapped":  protocol.SecureAggregation,
	"choir.v1.CutRound.ahead":        protocol.SecureAggregation,
	"choir.v1.CutRound.ahead_ms":     protocol.SecureAggregation,
	"choir.v1.OpenRound.adopt":       protocol.SecureAggregation,

	"choir.v1.SubmitJob.reads":    protocol.ScopedApprovals,
	"choir.v1.Reads.table":        protocol.ScopedApprovals,
	"choir.v1.Reads.columns":      protocol.ScopedApprovals,
	"choir.v1.Reads.more_columns": protocol.ScopedApprovals,
	"choir.v1.Reads.label":        protocol.ScopedApprovals,

	"choir.v1.Command.give_order":     protocol.Orders,
	"choir.v1.GiveOrder.record":       protocol.Orders,
	"choir.v1.GiveOrder.time_ms":      protocol.Orders,
	"choir.v1.GiveOrder.oldest":       protocol.Orders,
	"choir.v1.Command.confirm_orders": protocol.Orders,
	"choir.v1.ConfirmOrders.record":   protocol.Orders,
	"choir.v1.ConfirmOrders.time_ms":  protocol.Orders,

	"choir.v1.Command.withdraw_node": protocol.Successions,
	"choir.v1.WithdrawNode.record":   protocol.Successions,
	"choir.v1.WithdrawNode.time_ms":  protocol.Successions,
	"choir.v1.Command.succeed_node":  protocol.Successions,
	"choir.v1.SucceedNode.record":    protocol.Successions,
	"choir.v1.SucceedNode.time_ms":   protocol.Successions,

	"choir.v1.SucceedNode.replacement": protocol.KeyReplacements,

	"choir.v1.Command.finish_move": protocol.MoveReceipts,
	"choir.v1.FinishMove.record":   protocol.MoveReceipts,
	"choir.v1.FinishMove.time_ms":  protocol.MoveReceipts,

	"choir.v1.Command.act":              protocol.Attribution,
	"choir.v1.Act.name":                 protocol.Attribution,
	"choir.v1.Act.role":                 protocol.Attribution,
	"choir.v1.Act.key":                  protocol.Attribution,
	"choir.v1.Act.certificate":          protocol.Attribution,
	"choir.v1.Act.time_ms":              protocol.Attribution,
	"choir.v1.RevokePerson.certificate": protocol.Attribution,

	"choir.v1.RemoveCoordinator.resignation": protocol.RosterChain,
	"choir.v1.Command.sign_roster":           protocol.RosterChain,
	"choir.v1.SignRoster.version":            protocol.RosterChain,
	"choir.v1.SignRoster.signer":             protocol.RosterChain,
	"choir.v1.SignRoster.signature":          protocol.RosterChain,

	"choir.v1.JobSpec.query":      protocol.Queries,
	"choir.v1.Reads.question":     protocol.Queries,
	"choir.v1.SubmitJob.update":   protocol.JobUpdates,
	"choir.v1.SubmitJob.reshapes": protocol.JobUpdates,
	"choir.v1.SubmitJob.terms":    protocol.JobUpdates,
	"choir.v1.SubmitJob.restarts": protocol.Restarts,

	"choir.v1.ControlJob.plan":      protocol.RunPlans,
	"choir.v1.RunPlan.train":        protocol.RunPlans,
	"choir.v1.RunPlan.judge":        protocol.RunPlans,
	"choir.v1.RunPlan.anew":         protocol.RunPlans,
	"choir.v1.RunPlan.trial":        protocol.RunPlans,
	"choir.v1.RunPlan.margin":       protocol.RunPlans,
	"choir.v1.RunPlan.why":          protocol.RunPlans,
	"choir.v1.RowWindow.at_ms":      protocol.RunPlans,
	"choir.v1.RowWindow.newest_ppm": protocol.RunPlans,
	"choir.v1.SubmitJob.renews":     protocol.RunPlans,

	"choir.v1.AbandonRound.time_ms": protocol.RunOutcomes,
	"choir.v1.EndJob.time_ms":       protocol.RunOutcomes,
	"choir.v1.JobSpec.personalise":  protocol.PersonalModels,

	"choir.v1.Command.record_weights": protocol.WeightDigests,
	"choir.v1.Command.weights":        protocol.WeightDigests,
	"choir.v1.Weights.files":          protocol.WeightDigests,
	"choir.v1.FileWeights.blob":       protocol.WeightDigests,
	"choir.v1.FileWeights.weights":    protocol.WeightDigests,

	"choir.v1.OpenRound.reviewed":           protocol.Reviews,
	"choir.v1.CloseRound.review":            protocol.Reviews,
	"choir.v1.Review.rows":                  protocol.Reviews,
	"choir.v1.Review.models":                protocol.Reviews,
	"choir.v1.Review.columns":               protocol.Reviews,
	"choir.v1.Review.left_out_rows":         protocol.Reviews,
	"choir.v1.Review.checked_rows":          protocol.Reviews,
	"choir.v1.Review.window_rows":           protocol.Reviews,
	"choir.v1.Review.new_rows":              protocol.Reviews,
	"choir.v1.Review.nodes":                 protocol.Reviews,
	"choir.v1.Review.exponent":              protocol.Reviews,
	"choir.v1.ModelReview.ages":             protocol.Reviews,
	"choir.v1.ModelReview.gain":             protocol.Reviews,
	"choir.v1.ModelReview.worse_nodes":      protocol.Reviews,
	"choir.v1.ModelReview.worse_rows":       protocol.Reviews,
	"choir.v1.ModelReview.nodes":            protocol.Reviews,
	"choir.v1.Moments.count":                protocol.Reviews,
	"choir.v1.Moments.sum":                  protocol.Reviews,
	"choir.v1.Moments.squares":              protocol.Reviews,
	"choir.v1.ColumnReview.name":            protocol.Reviews,
	"choir.v1.ColumnReview.left_out_rows":   protocol.Reviews,
	"choir.v1.ColumnReview.left_out_values": protocol.Reviews,
	"choir.v1.ColumnReview.beyond":          protocol.Reviews,

	"choir.v1.JobSpec.gate_answers":         protocol.PredictionGates,
	"choir.v1.EvaluationSum.distance_ppm":   protocol.PredictionGates,
	"choir.v1.EvaluationSum.mean_ratio_ppm": protocol.MeanRatios,

	"choir.v1.OpenRound.sets":         protocol.FixedSets,
	"choir.v1.GroupTerms.sets":        protocol.FixedSets,
	"choir.v1.CloseRound.sets":        protocol.FixedSets,
	"choir.v1.SetEvaluation.group":    protocol.FixedSets,
	"choir.v1.SetEvaluation.members":  protocol.FixedSets,
	"choir.v1.SetEvaluation.examples": protocol.FixedSets,
	"choir.v1.SetEvaluation.loss":     protocol.FixedSets,

	"choir.v1.GroupTerms.share": protocol.WeightShares,
	"choir.v1.Share.node":       protocol.WeightShares,
	"choir.v1.Share.ppm":        protocol.WeightShares,

	"choir.v1.Command.measurement":        protocol.Measurements,
	"choir.v1.Measurement.time_ms":        protocol.Measurements,
	"choir.v1.Measurement.traffic":        protocol.Measurements,
	"choir.v1.Measurement.complete":       protocol.Measurements,
	"choir.v1.Measurement.steps":          protocol.Measurements,
	"choir.v1.Measurement.straggler":      protocol.Measurements,
	"choir.v1.TrafficReading.coordinator": protocol.Measurements,
	"choir.v1.TrafficReading.process":     protocol.Measurements,
	"choir.v1.TrafficReading.applied":     protocol.Measurements,
	"choir.v1.TrafficReading.up":          protocol.Measurements,
	"choir.v1.TrafficReading.down":        protocol.Measurements,
	"choir.v1.StepTime.step":              protocol.Measurements,
	"choir.v1.StepTime.ms":                protocol.Measurements,
	"choir.v1.Straggler.node":             protocol.Measurements,
	"choir.v1.Straggler.others":           protocol.Measurements,
	"choir.v1.Straggler.ms":               protocol.Measurements,
	"choir.v1.Straggler.missed":           protocol.Measurements,

	"choir.v1.Command.move_coordinator": protocol.CoordinatorMoves,
	"choir.v1.MoveCoordinator.name":     protocol.CoordinatorMoves,
	"choir.v1.MoveCoordinator.address":  protocol.CoordinatorMoves,
	"choir.v1.MoveCoordinator.time_ms":  protocol.CoordinatorMoves,

	"choir.v1.Command.renew_device":   protocol.Devices,
	"choir.v1.RenewDevice.name":       protocol.Devices,
	"choir.v1.RenewDevice.time_ms":    protocol.Devices,
	"choir.v1.Command.expire_devices": protocol.Devices,
	"choir.v1.ExpireDevices.time_ms":  protocol.Devices,

	"choir.v1.ControlJob.for_protection": protocol.SwitchToMasking,

	"choir.v1.OpenRound.baseline_counts":   protocol.BaselineMetrics,
	"choir.v1.EvaluationSum.baseline":      protocol.BaselineMetrics,
	"choir.v1.BaselineMetrics.metric":      protocol.BaselineMetrics,
	"choir.v1.BaselineMetrics.loss":        protocol.BaselineMetrics,
	"choir.v1.BaselineMetrics.groups":      protocol.BaselineMetrics,
	"choir.v1.BaselineMetrics.rare_groups": protocol.BaselineMetrics,
	"choir.v1.JobSpec.parties":             protocol.Parties,
	"choir.v1.SubmitJob.table_settings":    protocol.TableSettings,
	"choir.v1.Reads.shareable":             protocol.ValueProposals,
	"choir.v1.ControlJob.extension":        protocol.ValueProposals,
	"choir.v1.SchemaExtension.revision":    protocol.ValueProposals,
	"choir.v1.SchemaExtension.schema":      protocol.ValueProposals,
	"choir.v1.SchemaExtension.schema_blob": protocol.ValueProposals,
	"choir.v1.SchemaExtension.drops_start": protocol.ValueProposals,
	"choir.v1.SchemaExtension.added":       protocol.ValueProposals,
	"choir.v1.AddedValues.node":            protocol.ValueProposals,
	"choir.v1.AddedValues.column":          protocol.ValueProposals,
	"choir.v1.AddedValues.values":          protocol.ValueProposals,
	"choir.v1.SubmitJob.backtest":          protocol.BaselineMetrics,
	"choir.v1.Backtest.metric":             protocol.BaselineMetrics,
	"choir.v1.Backtest.value":              protocol.BaselineMetrics,
	"choir.v1.Backtest.baseline":           protocol.BaselineMetrics,
	"choir.v1.Backtest.rows":               protocol.BaselineMetrics,
	"choir.v1.Backtest.from":               protocol.BaselineMetrics,

	"choir.v1.OpenRound.scorecards":         protocol.Scorecards,
	"choir.v1.BaselineMetrics.scorecard":    protocol.Scorecards,
	"choir.v1.Scorecard.metric":             protocol.Scorecards,
	"choir.v1.Scorecard.model":              protocol.Scorecards,
	"choir.v1.Scorecard.baseline":           protocol.Scorecards,
	"choir.v1.Scorecard.strongest":          protocol.Scorecards,
	"choir.v1.Scorecard.verdict":            protocol.Scorecards,
	"choir.v1.Scorecard.offset_removed":     protocol.Scorecards,
	"choir.v1.Scorecard.average_precision":  protocol.Scorecards,
	"choir.v1.Scorecard.baseline_precision": protocol.Scorecards,
	"choir.v1.Backtest.verdict":             protocol.Scorecards,
	"choir.v1.Backtest.average_precision":   protocol.Scorecards,
	"choir.v1.Backtest.baseline_precision":  protocol.Scorecards,

	"choir.v1.CreateToken.local_nodes": protocol.LocalNodes,

	"choir.v1.JobSpec.differences":   protocol.Differences,
	"choir.v1.RunPlan.new_weights":   protocol.Differences,
	"choir.v1.CloseRound.estimates":  protocol.Differences,
	"choir.v1.Estimate.nodes":        protocol.Differences,
	"choir.v1.Estimate.rows":         protocol.Differences,
	"choir.v1.Estimate.rare_rows":    protocol.Differences,
	"choir.v1.Estimate.metric":       protocol.Differences,
	"choir.v1.Estimate.loss":         protocol.Differences,
	"choir.v1.Estimate.loss_gain":    protocol.Differences,
	"choir.v1.Estimate.distance_ppm": protocol.Differences,
	"choir.v1.Estimate.baseline":     protocol.Differences,
	"choir.v1.Estimate.comparison":   protocol.Differences,

	"choir.v1.SubmitJob.backtests":     protocol.OwnBacktests,
	"choir.v1.ControlJob.backtest":     protocol.OwnBacktests,
	"choir.v1.Backtest.offset_removed": protocol.OwnBacktests,
	"choir.v1.Backtest.on_nodes":       protocol.OwnBacktests,

	"choir.v1.JobSpec.minimum_validation_rows": protocol.Devices,
	"choir.v1.CloseRound.subtotal":             protocol.Devices,
	"choir.v1.CloseRound.subtotal_rows":        protocol.Devices,
	"choir.v1.OpenRound.devices":               protocol.Devices,
	"choir.v1.Command.admit_devices":           protocol.Devices,
	"choir.v1.AdmitDevices.key":                protocol.Devices,
	"choir.v1.AdmitDevices.term":               protocol.Devices,
	"choir.v1.AdmitDevices.devices":            protocol.Devices,
	"choir.v1.AdmitDevices.time_ms":            protocol.Devices,

	"choir.v1.AbandonRound.cause": protocol.ReasonCodes,
	"choir.v1.EndJob.cause":       protocol.ReasonCodes,
	"choir.v1.Reason.code":        protocol.ReasonCodes,
	"choir.v1.Reason.args":        protocol.ReasonCodes,
	"choir.v1.Reason.text":        protocol.ReasonCodes,

	"choir.v1.SubmitJob.keys": protocol.JobKeys,

	"choir.v1.ApproveCoordinator.address": protocol.JoinAddresses,

	"choir.v1.EvaluationSum.values":    protocol.LeaderDecisions,
	"choir.v1.GateDecision.outcome":    protocol.LeaderDecisions,
	"choir.v1.CloseRound.decision":     protocol.LeaderDecisions,
	"choir.v1.TrainingDecision.best":   protocol.LeaderDecisions,
	"choir.v1.TrainingDecision.worse":  protocol.LeaderDecisions,
	"choir.v1.TrainingDecision.point":  protocol.LeaderDecisions,
	"choir.v1.TrainingDecision.reason": protocol.LeaderDecisions,
	"choir.v1.TrainingDecision.cause":  protocol.LeaderDecisions,
	"choir.v1.TrainingPoint.nodes":     protocol.LeaderDecisions,
	"choir.v1.TrainingPoint.rows":      protocol.LeaderDecisions,
	"choir.v1.TrainingPoint.rare_rows": protocol.LeaderDecisions,
	"choir.v1.TrainingPoint.values":    protocol.LeaderDecisions,
	"choir.v1.TrainingPoint.loss":      protocol.LeaderDecisions,

	"choir.v1.Command.prepare_groups": protocol.DistantNodes,
	"choir.v1.PrepareGroups.key":      protocol.DistantNodes,
	"choir.v1.PrepareGroups.term":     protocol.DistantNodes,
	"choir.v1.PrepareGroups.ahead":    protocol.DistantNodes,

	"choir.v1.OpenRound.node_protocol": protocol.RoundProtocols,
	"choir.v1.OpenRound.tiles":         protocol.Tiles,
	"choir.v1.CloseRound.tiles":        protocol.Tiles,
}

// Needs returns the oldest protocol version that supports all fields of a command. The command must
// not be proposed until all coordinators support that version. A coordinator that does not know a
// field would stop applying the log at that command.
func Needs(c *choirv1.Command) uint32 {
	spec := c.GetSubmitJob().GetSpec()
	needed := max(fieldsNeed(c.ProtoReflect()), spec.GetProtocol(), SpecNeeds(spec),
		decisionNeeds(c.GetDecide()), orderNeeds(c.GetGiveOrder()),
		protocol.Devices.NeededIf(c.GetCreateToken().GetRole() == device.Role))
	// A job that disables the student model needs newer coordinators, but not newer nodes. This
	// check is therefore not in SpecNeeds, which returns the protocol version that nodes need.
	if jobspec.DisablesStudent(spec) {
		return max(needed, protocol.PredictionGates.Version())
	}
	return needed
}

// SpecNeeds returns the oldest protocol version that nodes must support to run a job. Of the
// features up to version 6 it tests only the label's kind, because a job of the oldest version
// treats other labels differently.
func SpecNeeds(s *choirv1.JobSpec) uint32 {
	label := task.LabelKind(s.GetSchema())
	return max(SchemaNeeds(s.GetSchema()), algorithmNeeds(s.GetAlgorithm()),
		protocol.AllLabelKinds.NeededIf(label == schemas.Numeric ||
			label != "" && label != schemas.Boolean && jobspec.Publishes(s)))
}

// algorithmNeeds returns the oldest protocol version that supports a job's algorithm.
func algorithmNeeds(settings []byte) uint32 {
	var s fedavg.Settings
	if len(settings) == 0 || json.Unmarshal(settings, &s) != nil {
		return protocol.Oldest // malformed settings are rejected elsewhere
	}
	return jobspec.Needs(&s)
}

// SchemaNeeds returns the oldest protocol version that supports a job's schema. List here each new
// key that older nodes would misread, with Feature.NeededIf. Old logs need the keys that are listed.
func SchemaNeeds(schema []byte) uint32 {
	var s struct {
		FoldIDs bool
		History struct{ Totals bool }
		Columns []struct {
			Cancelled, Count, Counter bool
			Percent                   bool
			Bits                      int
			NoneOf, TimeOfDay, Guests []string
		}
	}
	needed := uint32(protocol.Oldest)
	if json.Unmarshal(schema, &s) != nil {
		return needed // a malformed schema is rejected elsewhere
	}
	for _, c := range s.Columns {
		needed = max(needed,
			protocol.CancelledLines.NeededIf(c.Cancelled && (s.History.Totals || c.NoneOf != nil)),
			protocol.CountedLines.NeededIf(c.Count),
			protocol.DeepImages.NeededIf(c.Bits != 0),
			protocol.TimeColumns.NeededIf(c.Counter || c.TimeOfDay != nil),
			protocol.CellRules.NeededIf(c.Percent || s.FoldIDs || c.Guests != nil),
		)
	}
	return needed
}

func fieldsNeed(m protoreflect.Message) uint32 {
	needed := uint32(protocol.Oldest)
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		needed = max(needed, fieldFeatures[f.FullName()].Version())
		switch {
		case f.IsMap() || f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				needed = max(needed, fieldsNeed(v.List().Get(i).Message()))
			}
		default:
			needed = max(needed, fieldsNeed(v.Message()))
		}
		return true
	})
	return needed
}

// Understands returns an error if some coordinator might be unable to read an encoded command. That
// is the case if the command comes from a newer version of choir. It is also the case if the
// command uses fields of a protocol version that the coordinators have not agreed on yet.
func (s *State) Understands(command []byte) error {
	c, err := DecodeCommand(command)
	if err != nil {
		return err
	}
	return s.checkProtocol(c)
}

func (s *State) checkProtocol(c *choirv1.Command) error {
	if n := Needs(c); n > s.Speaks() {
		return fmt.Errorf("%w: the command requires protocol version %d, but the coordinators have "+
			"agreed on protocol version %d",
			ErrProtocol, n, s.Speaks())
	}
	return nil
}

// checksSpecContents reports whether Apply validates a job's schema and network layers. It does so
// only under old protocol versions, those before the feature protocol.OpaqueSpecs.
func (s *State) checksSpecContents() bool { return !protocol.OpaqueSpecs.In(s.Speaks()) }

// adoptProtocol switches the federation to a newer protocol version. The leader proposes this after
// every coordinator has confirmed that it supports the version. If the list of coordinators has
// changed since then, the command is rejected, and the leader must collect the confirmations again.
func (t *transition) adoptProtocol(c *choirv1.AdoptProtocol) error {
	if c.Version <= t.Speaks() || c.Voters != t.RosterVersion() {
		return fmt.Errorf("cannot adopt protocol version %d: either it is already in force, or the set "+
			"of voters has changed since support for it was confirmed", c.Version)
	}
	if !protocol.TableHistory.In(t.Speaks()) && protocol.TableHistory.In(c.Version) {
		t.indexTables()
	}
	t.Protocol = c.Version
	if t.Policy != (Policy{}) {
		t.recordProtocol()
	}
	return nil
}

// writtenByNewer reports whether this version of choir can decode a command but cannot apply it
// correctly, because the command has a newer protocol version or contains JSON with unknown keys.
func writtenByNewer(c *choirv1.Command) bool {
	if c.GetAdoptProtocol().GetVersion() > protocol.Current {
		return true
	}
	spec := c.GetSubmitJob().GetSpec()
	return spec.GetProtocol() > protocol.Current ||
		hasNewKeys(spec.GetSchema(), &schemas.Schema{}) ||
		hasNewKeys(spec.GetAlgorithm(), &fedavg.Settings{})
}

// hasNewKeys decodes the JSON in b into the value `into`, and reports whether the JSON has keys
// that this value's type does not define. It returns false if b cannot be decoded at all.
func hasNewKeys(b []byte, into any) bool {
	if len(b) == 0 || json.Unmarshal(b, into) != nil {
		return false
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode(into) != nil
}

// hasTotals reports whether the problem of an encoded schema is schemas.Totals.
func hasTotals(schema []byte) bool {
	var s struct{ History struct{ Totals bool } }
	return bytes.Contains(schema, []byte(`"totals"`)) && json.Unmarshal(schema, &s) == nil &&
		s.History.Totals
}
