package state

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Speaks returns the protocol version that the coordinators have agreed on. The next log entry
// follows its rules.
func (s *State) Speaks() uint32 { return protocol.Of(s.Protocol) }

// fieldVersions has the protocol version that introduced each field of a command. Fields that are
// not listed belong to V1. So does adopt_protocol, which brings later versions into force. A new
// field needs a line here, or TestNewFieldsHaveAVersion fails.
var fieldVersions = map[protoreflect.FullName]uint32{
	"choir.v1.JobSpec.protocol":        protocol.V2,
	"choir.v1.JobSpec.present_percent": protocol.V2,
	"choir.v1.JobSpec.seen_ms":         protocol.V2,
	"choir.v1.JobSpec.keep_models":     protocol.V2,
	"choir.v1.ControlJob.keep_models":  protocol.V2,
	"choir.v1.Command.delete_job":      protocol.V2,
	"choir.v1.Command.delete_release":  protocol.V2,
	"choir.v1.DeleteJob.job":           protocol.V2,
	"choir.v1.DeleteRelease.model":     protocol.V2,
	"choir.v1.DeleteRelease.version":   protocol.V2,
	"choir.v1.JobSpec.patience":        protocol.V2,
	"choir.v1.JobSpec.every_ms":        protocol.V2,
	"choir.v1.JobSpec.every_rounds":    protocol.V2,
	"choir.v1.ControlJob.time_ms":      protocol.V2,
	"choir.v1.ControlJob.term":         protocol.V2,
	"choir.v1.PublishRelease.time_ms":  protocol.V2,
	"choir.v1.PublishRelease.served":   protocol.V2,
	"choir.v1.JobSpec.release":         protocol.V2,
	"choir.v1.JobSpec.unseen":          protocol.V2,
	"choir.v1.JobSpec.alert":           protocol.V2,
	"choir.v1.JobSpec.unsure":          protocol.V2,
	"choir.v1.JobSpec.prune_percent":   protocol.V2,
	"choir.v1.JobSpec.gate_pruned_ppm": protocol.V2,
	"choir.v1.JobSpec.student":         protocol.V2,
	"choir.v1.EvaluationSum.sums":      protocol.V2,
	"choir.v1.EvaluationSum.figures":   protocol.V2,
	"choir.v1.Figure.key":              protocol.V2,
	"choir.v1.Figure.title":            protocol.V2,
	"choir.v1.Figure.millionths":       protocol.V2,
	"choir.v1.Figure.lower":            protocol.V2,
	"choir.v1.JobSpec.canary_percent":  protocol.V2,

	"choir.v1.SubmitJob.by":             protocol.V2,
	"choir.v1.JobSpec.start":            protocol.V2,
	"choir.v1.JobSpec.start_model":      protocol.V2,
	"choir.v1.JobSpec.start_statistics": protocol.V2,
	"choir.v1.ReleaseRef.model":         protocol.V2,
	"choir.v1.ReleaseRef.version":       protocol.V2,

	"choir.v1.CloseRound.cut_ppm": protocol.V2,
	"choir.v1.Variant.made_up":    protocol.V2,

	"choir.v1.JobSpec.purpose":            protocol.V2,
	"choir.v1.SubmitJob.prices":           protocol.V2,
	"choir.v1.AbandonRound.spent":         protocol.V2,
	"choir.v1.PublishRelease.spent":       protocol.V2,
	"choir.v1.Prices.entry":               protocol.V2,
	"choir.v1.Prices.round":               protocol.V2,
	"choir.v1.Prices.budget":              protocol.V2,
	"choir.v1.OpenRound.time_ms":          protocol.V2,
	"choir.v1.DeleteJob.time_ms":          protocol.V2,
	"choir.v1.DeleteRelease.time_ms":      protocol.V2,
	"choir.v1.Command.decide":             protocol.V2,
	"choir.v1.Decide.record":              protocol.V2,
	"choir.v1.Decide.time_ms":             protocol.V2,
	"choir.v1.Command.require_officer":    protocol.V2,
	"choir.v1.RequireOfficer.coordinator": protocol.V2,

	"choir.v1.CreateToken.uses":        protocol.V2,
	"choir.v1.Command.restore_cluster": protocol.V2,
	"choir.v1.RestoreCluster.record":   protocol.V2,

	"choir.v1.Command.roll_back":       protocol.V2,
	"choir.v1.RollBack.model":          protocol.V2,
	"choir.v1.RollBack.version":        protocol.V2,
	"choir.v1.RollBack.canary_percent": protocol.V2,
	"choir.v1.RollBack.by":             protocol.V2,
	"choir.v1.Command.promote_release": protocol.V2,
	"choir.v1.PromoteRelease.model":    protocol.V2,
	"choir.v1.PromoteRelease.version":  protocol.V2,
	"choir.v1.PromoteRelease.by":       protocol.V2,
	"choir.v1.PromoteRelease.forced":   protocol.V2,

	"choir.v1.JobSpec.longest_ms": protocol.V3,

	"choir.v1.EvaluationSum.reported":       protocol.V3,
	"choir.v1.EvaluationSum.mean_ratio_ppm": protocol.V4,

	"choir.v1.Command.withdraw_node": protocol.V3,
	"choir.v1.WithdrawNode.record":   protocol.V3,
	"choir.v1.WithdrawNode.time_ms":  protocol.V3,

	"choir.v1.Command.act":              protocol.V3,
	"choir.v1.Act.name":                 protocol.V3,
	"choir.v1.Act.role":                 protocol.V3,
	"choir.v1.Act.key":                  protocol.V3,
	"choir.v1.Act.certificate":          protocol.V3,
	"choir.v1.Act.time_ms":              protocol.V3,
	"choir.v1.RevokePerson.certificate": protocol.V3,
	"choir.v1.SubmitJob.reads":          protocol.V3,
	"choir.v1.Reads.table":              protocol.V3,
	"choir.v1.Reads.columns":            protocol.V3,
	"choir.v1.Reads.more_columns":       protocol.V3,
	"choir.v1.Reads.label":              protocol.V3,

	"choir.v1.CloseRound.shadow":       protocol.V3,
	"choir.v1.Shadow.blob":             protocol.V3,
	"choir.v1.Shadow.bytes":            protocol.V3,
	"choir.v1.Shadow.difference":       protocol.V3,
	"choir.v1.Shadow.difference_bytes": protocol.V3,
	"choir.v1.CloseRound.erased_ppm":   protocol.V3,
	"choir.v1.CloseRound.steps":        protocol.V3,

	"choir.v1.SubmitJob.baseline":  protocol.V3,
	"choir.v1.ControlJob.baseline": protocol.V3,
	"choir.v1.Baseline.version":    protocol.V3,
	"choir.v1.Baseline.comparable": protocol.V3,
	"choir.v1.Baseline.start":      protocol.V3,
	"choir.v1.Baseline.statistics": protocol.V3,

	"choir.v1.JobSpec.schema_blob":  protocol.V3,
	"choir.v1.JobSpec.min_gain_ppm": protocol.V3,
	"choir.v1.JobSpec.imported":     protocol.V3,

	"choir.v1.RemoveCoordinator.resignation": protocol.V3,
	"choir.v1.Command.sign_roster":           protocol.V3,
	"choir.v1.SignRoster.version":            protocol.V3,
	"choir.v1.SignRoster.signer":             protocol.V3,
	"choir.v1.SignRoster.signature":          protocol.V3,

	"choir.v1.Command.give_order":     protocol.V3,
	"choir.v1.GiveOrder.record":       protocol.V3,
	"choir.v1.GiveOrder.time_ms":      protocol.V3,
	"choir.v1.GiveOrder.oldest":       protocol.V3,
	"choir.v1.Command.confirm_orders": protocol.V3,
	"choir.v1.ConfirmOrders.record":   protocol.V3,
	"choir.v1.ConfirmOrders.time_ms":  protocol.V3,

	"choir.v1.Command.record_weights": protocol.V4,
	"choir.v1.Command.weights":        protocol.V4,
	"choir.v1.Weights.files":          protocol.V4,
	"choir.v1.FileWeights.blob":       protocol.V4,
	"choir.v1.FileWeights.weights":    protocol.V4,

	"choir.v1.Command.succeed_node": protocol.V3,
	"choir.v1.SucceedNode.record":   protocol.V3,
	"choir.v1.SucceedNode.time_ms":  protocol.V3,

	"choir.v1.CutRound.ahead":    protocol.V3,
	"choir.v1.CutRound.ahead_ms": protocol.V3,
	"choir.v1.OpenRound.adopt":   protocol.V3,

	"choir.v1.Command.fix_groups":    protocol.V3,
	"choir.v1.FixGroups.key":         protocol.V3,
	"choir.v1.FixGroups.term":        protocol.V3,
	"choir.v1.FixGroups.blob":        protocol.V3,
	"choir.v1.FixGroups.group_of":    protocol.V3,
	"choir.v1.FixGroups.groups":      protocol.V3,
	"choir.v1.FixGroups.unit":        protocol.V3,
	"choir.v1.GroupTerms.threshold":  protocol.V3,
	"choir.v1.GroupTerms.hide_among": protocol.V3,
	"choir.v1.GroupTerms.colluders":  protocol.V3,
	"choir.v1.Command.fix_sharers":   protocol.V3,
	"choir.v1.FixSharers.key":        protocol.V3,
	"choir.v1.FixSharers.term":       protocol.V3,
	"choir.v1.FixSharers.blob":       protocol.V3,
	"choir.v1.FixSharers.sharers":    protocol.V3,
	"choir.v1.Charge.confirmations":  protocol.V3,
	"choir.v1.Charge.confirmed":      protocol.V3,
	"choir.v1.CloseRound.counted":    protocol.V3,
	"choir.v1.AbandonRound.waits":    protocol.V3,
	"choir.v1.AbandonRound.skip":     protocol.V3,
	"choir.v1.AbandonRound.wrapped":  protocol.V3,

	"choir.v1.GroupTerms.share": protocol.V4,
	"choir.v1.Share.node":       protocol.V4,
	"choir.v1.Share.ppm":        protocol.V4,

	"choir.v1.OpenRound.sets":         protocol.V4,
	"choir.v1.GroupTerms.sets":        protocol.V4,
	"choir.v1.CloseRound.sets":        protocol.V4,
	"choir.v1.SetEvaluation.group":    protocol.V4,
	"choir.v1.SetEvaluation.members":  protocol.V4,
	"choir.v1.SetEvaluation.examples": protocol.V4,
	"choir.v1.SetEvaluation.loss":     protocol.V4,

	"choir.v1.ControlJob.plan":      protocol.V4,
	"choir.v1.RunPlan.train":        protocol.V4,
	"choir.v1.RunPlan.judge":        protocol.V4,
	"choir.v1.RunPlan.anew":         protocol.V4,
	"choir.v1.RunPlan.trial":        protocol.V4,
	"choir.v1.RunPlan.margin":       protocol.V4,
	"choir.v1.RunPlan.why":          protocol.V4,
	"choir.v1.RowWindow.at_ms":      protocol.V4,
	"choir.v1.RowWindow.newest_ppm": protocol.V4,

	"choir.v1.OpenRound.reviewed":           protocol.V4,
	"choir.v1.CloseRound.review":            protocol.V4,
	"choir.v1.Review.rows":                  protocol.V4,
	"choir.v1.Review.models":                protocol.V4,
	"choir.v1.Review.columns":               protocol.V4,
	"choir.v1.Review.left_out_rows":         protocol.V4,
	"choir.v1.Review.checked_rows":          protocol.V4,
	"choir.v1.Review.window_rows":           protocol.V4,
	"choir.v1.Review.new_rows":              protocol.V4,
	"choir.v1.Review.nodes":                 protocol.V4,
	"choir.v1.Review.exponent":              protocol.V4,
	"choir.v1.ModelReview.ages":             protocol.V4,
	"choir.v1.ModelReview.gain":             protocol.V4,
	"choir.v1.ModelReview.worse_nodes":      protocol.V4,
	"choir.v1.ModelReview.worse_rows":       protocol.V4,
	"choir.v1.ModelReview.nodes":            protocol.V4,
	"choir.v1.Moments.count":                protocol.V4,
	"choir.v1.Moments.sum":                  protocol.V4,
	"choir.v1.Moments.squares":              protocol.V4,
	"choir.v1.ColumnReview.name":            protocol.V4,
	"choir.v1.ColumnReview.left_out_rows":   protocol.V4,
	"choir.v1.ColumnReview.left_out_values": protocol.V4,
	"choir.v1.ColumnReview.beyond":          protocol.V4,

	"choir.v1.JobSpec.personalise": protocol.V4,

	"choir.v1.JobSpec.gate_answers":       protocol.V4,
	"choir.v1.EvaluationSum.distance_ppm": protocol.V4,

	"choir.v1.Command.move_coordinator": protocol.V4,
	"choir.v1.MoveCoordinator.name":     protocol.V4,
	"choir.v1.MoveCoordinator.address":  protocol.V4,
	"choir.v1.MoveCoordinator.time_ms":  protocol.V4,

	"choir.v1.Command.measurement":        protocol.V4,
	"choir.v1.Measurement.time_ms":        protocol.V4,
	"choir.v1.Measurement.traffic":        protocol.V4,
	"choir.v1.Measurement.complete":       protocol.V4,
	"choir.v1.Measurement.steps":          protocol.V4,
	"choir.v1.Measurement.straggler":      protocol.V4,
	"choir.v1.TrafficReading.coordinator": protocol.V4,
	"choir.v1.TrafficReading.process":     protocol.V4,
	"choir.v1.TrafficReading.applied":     protocol.V4,
	"choir.v1.TrafficReading.up":          protocol.V4,
	"choir.v1.TrafficReading.down":        protocol.V4,
	"choir.v1.StepTime.step":              protocol.V4,
	"choir.v1.StepTime.ms":                protocol.V4,
	"choir.v1.Straggler.node":             protocol.V4,
	"choir.v1.Straggler.others":           protocol.V4,
	"choir.v1.Straggler.ms":               protocol.V4,
	"choir.v1.Straggler.missed":           protocol.V4,

	"choir.v1.JobSpec.query":  protocol.V4,
	"choir.v1.Reads.question": protocol.V4,

	"choir.v1.AbandonRound.time_ms": protocol.V4,
	"choir.v1.EndJob.time_ms":       protocol.V4,
	"choir.v1.SubmitJob.update":     protocol.V4,
	"choir.v1.SubmitJob.renews":     protocol.V4,
	"choir.v1.SubmitJob.reshapes":   protocol.V4,
	"choir.v1.SubmitJob.terms":      protocol.V4,

	"choir.v1.ControlJob.for_protection": protocol.V5,
}

// Needs returns the oldest protocol version that has all fields of a command. An older program
// stops at a log entry with unknown fields. So nobody may propose the command before all
// coordinators speak that version.
func Needs(c *choirv1.Command) uint32 {
	spec := c.GetSubmitJob().GetSpec()
	least := max(needs(c.ProtoReflect()), SpecNeeds(spec), decisionNeeds(c.GetDecide()))
	if jobspec.RefusesStudent(spec) { // nodes of any version can do without
		return max(least, protocol.V4)
	}
	return least
}

// SpecNeeds returns the oldest protocol version that nodes must speak for a job. V1 has releases of
// boolean labels only, and no pruned ones.
func SpecNeeds(s *choirv1.JobSpec) uint32 {
	if s.GetMinGainPpm() > 0 || s.GetImported() || len(s.GetAlgorithm()) > maxAlgorithm {
		return max(SchemaNeeds(s.GetSchema()), algorithmNeeds(s.GetAlgorithm()), protocol.V3)
	}
	label := task.LabelKind(s.GetSchema())
	least := max(SchemaNeeds(s.GetSchema()), algorithmNeeds(s.GetAlgorithm()),
		jobspec.StudentNeeds(s))
	if label == schemas.Numeric || s.GetUnseen() != "" || s.GetAlert() > 0 || s.GetPrunePercent() > 0 ||
		label != "" && label != schemas.Boolean && jobspec.Publishes(s) {
		return max(least, protocol.V2)
	}
	return least
}

// algorithmNeeds returns the oldest protocol version that supports a job's algorithm.
func algorithmNeeds(settings []byte) uint32 {
	var s fedavg.Settings
	if len(settings) == 0 || json.Unmarshal(settings, &s) != nil {
		return protocol.V1 // malformed settings are refused elsewhere
	}
	return jobspec.Needs(&s)
}

// SchemaNeeds returns the oldest protocol version that supports a job's schema. V1 has no columns
// of ids or texts in jobs, no parts of a time, and no images. V2 has no open categories, no
// image columns, and no keys, which commands leave out. V3 has no zones, no kept texts or encoders,
// and no recommenders whose rows hold their histories.
func SchemaNeeds(schema []byte) uint32 {
	var s struct {
		Label   string
		Image   json.RawMessage
		Columns []struct {
			Kind          schemas.Kind
			Of            string
			Hashed, Part  json.RawMessage
			Open, Key     json.RawMessage
			Zone          json.RawMessage
			Keep, Encoder json.RawMessage
		}
	}
	if len(schema) == 0 || json.Unmarshal(schema, &s) != nil {
		// a malformed schema is refused elsewhere
		return protocol.V1
	}
	var written, gathered bool
	for _, c := range s.Columns {
		if c.Zone != nil || c.Keep != nil || c.Encoder != nil {
			return protocol.V4
		}
		written = written || c.Kind == schemas.Sequence && c.Of == ""
		gathered = gathered || c.Of == s.Label
	}
	if written && !gathered && task.LabelKind(schema) == schemas.ID {
		return protocol.V4
	}
	for _, c := range s.Columns {
		if c.Open != nil || c.Key != nil || c.Kind == schemas.Image {
			return protocol.V3
		}
	}
	if s.Image != nil {
		return protocol.V2
	}
	for _, c := range s.Columns {
		if c.Hashed != nil || c.Part != nil ||
			slices.Contains([]schemas.Kind{schemas.ID, schemas.Text, schemas.Sequence}, c.Kind) {
			return protocol.V2
		}
	}
	return protocol.V1
}

func needs(m protoreflect.Message) uint32 {
	most := uint32(protocol.V1)
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		most = max(most, fieldVersions[f.FullName()])
		switch {
		case f.IsMap() || f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				most = max(most, needs(v.List().Get(i).Message()))
			}
		default:
			most = max(most, needs(v.Message()))
		}
		return true
	})
	return most
}

// Understands refuses an encoded command that some coordinator could not read. Such a command comes
// from a newer program, or has fields of a protocol version that is not in force yet.
func (s *State) Understands(command []byte) error {
	c, err := DecodeCommand(command)
	if err != nil {
		return err
	}
	return s.checkProtocol(c)
}

func (s *State) checkProtocol(c *choirv1.Command) error {
	if n := Needs(c); n > s.Speaks() {
		return fmt.Errorf("%w: it needs protocol %d, and the coordinators have agreed on %d",
			ErrProtocol, n, s.Speaks())
	}
	return nil
}

// readsContents reports whether Apply checks the contents of a job's schema and layers, as it did
// before protocol V2.
func (s *State) readsContents() bool { return s.Speaks() < protocol.V2 }

// adoptProtocol brings a protocol version into force after all voters have said that they speak it.
// If the voters have changed since, the leader has to ask again.
func (t *transition) adoptProtocol(c *choirv1.AdoptProtocol) error {
	if c.Version <= t.Speaks() || c.Voters != t.RosterVersion() {
		return fmt.Errorf("adopt protocol %d: it is in force, or the voters have changed since they were asked", c.Version)
	}
	if t.Speaks() < protocol.V5 && c.Version >= protocol.V5 {
		t.indexTables()
	}
	t.Protocol = c.Version
	if t.Policy != (Policy{}) {
		t.recordProtocol()
	}
	return nil
}

// writtenByNewer reports whether this program can decode a command but not judge it: the command
// has a newer protocol version, or JSON with unknown keys.
func writtenByNewer(c *choirv1.Command) bool {
	if c.GetAdoptProtocol().GetVersion() > protocol.Current {
		return true
	}
	spec := c.GetSubmitJob().GetSpec()
	return spec.GetProtocol() > protocol.Current ||
		hasNewKeys(spec.GetSchema(), &schemas.Schema{}) ||
		hasNewKeys(spec.GetAlgorithm(), &fedavg.Settings{})
}

// hasNewKeys reports whether valid JSON for a type has keys that the type does not know.
func hasNewKeys(b []byte, into any) bool {
	if len(b) == 0 || json.Unmarshal(b, into) != nil {
		return false
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode(into) != nil
}
