package state

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

var errNoSpec = errors.New("the job has no specification")

// CheckSpec returns an error if a job specification is invalid, so that the job could not run to
// completion. The error names the field and its allowed values.
func CheckSpec(s *choirv1.JobSpec) error {
	if s == nil {
		return errNoSpec
	}
	if err := checkRunnable(s, jobspec.Declare(s), jobspec.IsLegacy(s)); err != nil {
		return err
	}
	if s.Protocol > protocol.Current {
		return fieldError(s, "protocol", " is %d; expected 0 to %d", s.Protocol, protocol.Current)
	}
	// Parse the query now, so that a malformed one is rejected at submission. Apply does not parse
	// queries.
	if jobspec.IsQuery(s) {
		_, err := jobspec.Parse(s, nil)
		return cmp.Or(checkQuerySpec(s), err)
	}
	// The following rules may change between versions of choir. State.Apply does not enforce them,
	// because replicas with different versions must reach the same result. A job that breaks one of
	// these rules could therefore still get into the Raft log. Such a job fails later, while it
	// runs.
	if err := checkTask(s); err != nil {
		return err
	}
	if n := SpecNeeds(s); protocol.Of(s.Protocol) < n {
		return fieldError(s, "protocol", " is %d, but this job requires nodes with protocol version %d",
			protocol.Of(s.Protocol), n)
	}
	return checkVariantSettings(s)
}

// checkVariantSettings rejects settings for release variants that cannot be built.
func checkVariantSettings(s *choirv1.JobSpec) error {
	j, err := jobspec.Parse(s, nil)
	if err != nil {
		return err
	}
	switch {
	case !jobspec.Publishes(s) && (s.PrunePercent > 0 || len(s.Student) > 0):
		return fieldError(s, "publish", " is %s, but prune and student apply only to a job that "+
			"publishes a release",
			jobspec.PublishNone)
	case !jobspec.Publishes(s) || len(j.Declared.Variants(s)) == 1 || jobspec.DisablesStudent(s):
		return nil
	case s.StudentRows < 1 && jobspec.SynthesisesRows(s):
		return fieldError(s, "student_rows",
			" is 0; expected 1 to %d, because the release's student model is trained on these rows", 1<<22)
	case s.StudentHidden > 0 && len(s.Student) > 0:
		return fieldError(s, "student_hidden",
			" is %d, but student also specifies an architecture; set only one of them",
			s.StudentHidden)
	}
	if _, err := j.Student(s); err != nil {
		return fmt.Errorf("job %s: %w", s.Name, err)
	}
	return nil
}

// checkTask rejects a schema that fits no supported learning task, such as classification or
// regression. It also rejects the job's `alert` and `unsure` thresholds if they do not apply to
// this kind of label.
func checkTask(s *choirv1.JobSpec) error {
	schema, err := jobspec.Schema(s)
	if schema == nil || err != nil {
		return err
	}
	for _, key := range []struct {
		name string
		set  bool
	}{
		{"noCustomers", schema.NoCustomers}, {"logPredictions", schema.LogPredictions},
		{"replaceGroups", schema.ReplaceGroups}, {"noneOf", schema.LabelColumn().NoneOf != nil},
		{"pending", schema.LabelColumn().Pending != nil},
	} {
		if key.set {
			return errors.New(key.name + " belongs to a table's schema; remove it from the job's schema")
		}
	}
	if schema.Grow || slices.ContainsFunc(schema.Columns,
		func(c schemas.Column) bool { return c.Aliases != nil }) {
		return fieldError(s, "schema",
			" %s uses grow or aliases, which are allowed only in a table's schema; remove them", schema.Name)
	}
	if _, err := task.Of(schema); err != nil {
		return fieldError(s, "schema", " %s: %w", schema.Name, err)
	}
	limits := model.Thresholds{Alert: s.Alert, Unsure: s.Unsure}
	if err := limits.Check(); err != nil {
		return fmt.Errorf("job %s: %w", s.Name, err)
	}
	kind := schema.LabelColumn().Kind
	boolean := kind == schemas.Boolean
	switch {
	case s.Unsure > 0 && !boolean && kind != schemas.Category:
		return fieldError(s, "unsure", " requires a label with several classes, but label %s is "+
			"of kind %s",
			schema.Label, kind)
	case s.Alert > 0 && !boolean && kind != schemas.Category:
		return fieldError(s, "alert", " requires a boolean label, but label %s is of kind %s",
			schema.Label, kind)
	case s.Alert > 0 && !boolean:
		return fieldError(s, "alert", " requires a boolean label; use unsure instead for label %s",
			schema.Label)
	case s.Unsure > 0 && boolean:
		return fieldError(s, "unsure", " requires a label with several classes; use alert instead for "+
			"label %s",
			schema.Label)
	case s.Alert+s.Unsure > 0 && !jobspec.Publishes(s):
		return fieldError(s, "publish", " is %s, but alert and unsure apply only to a job that "+
			"publishes a release",
			jobspec.PublishNone)
	}
	return nil
}

// fieldError returns an error about one field of a job. The formatted text follows the field's
// name, as in setting.Errorf.
func fieldError(s *choirv1.JobSpec, field, format string, args ...any) error {
	return fmt.Errorf("job %s: %w", s.Name, setting.Errorf(field, format, args...))
}

// fieldRange is the allowed range of one field of a job.
type fieldRange struct {
	// `field` is the dotted path of a job setting, such as "stop_early.patience". Error messages
	// show the dots as colons.
	field     string
	value     float64
	low, high float64
}

// checkRunnable checks the rules that State.Apply enforces for a job. If `inside` is true, it also
// validates the job's schema and network layers.
//
// From protocol version 2 on, State.Apply does not validate schemas and layers, because the rules
// for them change between versions of choir. Replicas with different versions could otherwise
// disagree about whether a log entry is valid.
func checkRunnable(s *choirv1.JobSpec, d jobspec.Declared, inside bool) error {
	if err := CheckName("job", s.Name); err != nil {
		return err
	}
	if err := CheckName("model", s.Model); err != nil {
		return err
	}
	bounds, err := checkTraining(s, d, inside)
	if err != nil {
		return err
	}
	bounds = append(bounds, []fieldRange{
		{"rounds", float64(s.Rounds), minRounds(s), 1e6},
		{"weight_cap", float64(s.WeightCap), 1, fedavg.MaxWeight},
		{"minimum_cohort", float64(s.MinimumCohort), 1, 1 << 16},
		{"parties", float64(s.Parties), 0, 1 << 16},
		{"goal", float64(s.Goal), 0, 1 << 16},
		{"duration_ms", float64(s.DurationMs), 100, 7 * 24 * 3600e3},
		{"longest_ms", float64(s.LongestMs), 0, 7 * 24 * 3600e3},
		{"max_attempts", float64(s.MaxAttempts), 1, 1000},
		{"wait_ms", float64(s.WaitMs), 0, 24 * 3600e3},
		{"where.number of labels", float64(len(s.Where)), 0, 64},
		{"minimum_examples", float64(s.MinimumExamples), 0, fedavg.MaxExamples},
		{"stop_early.patience", float64(s.Patience), 0, 1e6},
		{"stop_early.min_gain", float64(s.MinGainPpm) / 1e6, 0, 1},
		{"over_selection_percent", float64(s.OverSelectionPercent), 0, 400},
		{"present_percent", float64(s.PresentPercent), 0, 100},
		{"seen_ms", float64(s.SeenMs), 0, 7 * 24 * 3600e3},
		{"purpose.bytes", float64(len(s.Purpose)), 0, 1024},
		{"keep_models", float64(s.KeepModels), 0, 1e6},
	}...)
	for _, f := range append(bounds, releaseBounds(s)...) {
		if err := setting.CheckRange(f.field, f.value, f.low, f.high); err != nil {
			return fmt.Errorf("job %s: %w", s.Name, err)
		}
	}
	if jobspec.IsLegacy(s) && inside {
		if err := jobspec.CheckLegacyNetwork(s); err != nil {
			return err
		}
	}
	if _, err := optionalDigest("validation", s.Validation); err != nil {
		return fmt.Errorf("job %s: %w", s.Name, err)
	}
	if _, err := optionalDigest("public", s.Public); err != nil {
		return fmt.Errorf("job %s: %w", s.Name, err)
	}
	if err := cmp.Or(checkCapabilities(s, d, d.Evaluated(s)...), checkReleaseSettings(s),
		checkSchemaSize(s)); err != nil {
		return err
	}
	if err := d.CheckWindow(s); err != nil {
		return fmt.Errorf("job %s: %w", s.Name, err)
	}
	if s.Goal > 0 && s.Goal < s.MinimumCohort {
		return fieldError(s, "goal", " %d is below minimum_cohort %d", s.Goal, s.MinimumCohort)
	}
	if s.Goal == 0 && s.OverSelectionPercent > 0 {
		return fieldError(s, "over_selection_percent",
			" is %d, but has no effect when goal is 0, because every node is already invited",
			s.OverSelectionPercent)
	}
	if err := checkWhere(s.Where); err != nil {
		return fmt.Errorf("job %s: %w", s.Name, err)
	}
	return nil
}

// checkCapabilities rejects settings that the job's model family or privacy protection does not
// support.
func checkCapabilities(s *choirv1.JobSpec, d jobspec.Declared, settings ...capability.Part) error {
	if err := d.Check(settings...); err != nil {
		return fmt.Errorf("job %s: %w", s.Name, err)
	}
	return nil
}

// checkSchemaSize rejects a schema that exceeds the size limit.
//
// A large schema is stored in a separate blob. The job's specification then holds only the blob's
// digest and an abridged schema. checkSchemaSize also returns an error if either of these is
// malformed.
func checkSchemaSize(s *choirv1.JobSpec) error {
	switch {
	case len(s.Schema) > jobspec.MaxSchema:
		return fieldError(s, "schema", " is %d bytes long as JSON, but the limit is %d; list fewer or "+
			"shorter ids, or use hashed: true", len(s.Schema), jobspec.MaxSchema)
	case jobspec.IsOutline(s) && (len(s.SchemaBlob) != len(Digest{}) || len(s.Schema) == 0 ||
		!protocol.LargeJobs.In(s.Protocol)):
		return fieldError(s, "schema_blob", " is set by the coordinator; send the schema itself instead")
	}
	return nil
}

// checkReleaseSettings rejects invalid or conflicting settings for a job's releases.
func checkReleaseSettings(s *choirv1.JobSpec) error {
	if len(s.Public) > 0 && len(s.Schema) == 0 {
		return fieldError(s, "public", " requires a schema, but the job has none")
	}
	switch {
	case len(s.Student) > maxAlgorithmBytes || len(s.Student) > 0 && !json.Valid(s.Student):
		return fieldError(s, "student", " must be valid JSON of at most %d bytes", maxAlgorithmBytes)
	case s.Release != "" && !jobspec.ReleasesBest(s):
		return fieldError(s, "release", " is %.40q; set it to %s, or omit it to release the last "+
			"round's model",
			s.Release, jobspec.ReleaseBest)
	case s.MinGainPpm > 0 && s.Patience == 0:
		return fieldError(s, "stop_early.min_gain", " requires stop_early.patience")
	case s.EveryMs > 0 && !jobspec.Publishes(s):
		return fieldError(s, "every",
			" sets the time from a release to the next run, so it cannot be used when publish is %s",
			jobspec.PublishNone)
	case (s.EveryMs > 0) != (s.EveryRounds > 0) || s.EveryMs > 0 &&
		(s.EveryMs < 60e3 || s.EveryMs > 366*24*3600e3 || s.EveryRounds > 1e6):
		return fieldError(s, "every", " is %v with %d rounds per run; expected 1m to 8784h, with 1 to "+
			"1000000 rounds",
			time.Duration(min(s.EveryMs, 1<<40))*time.Millisecond, s.EveryRounds)
	case s.Unseen != "" && s.Unseen != model.UnseenRefuse:
		return fieldError(s, "unseen", " is %.40q; set it to %s, or omit it to allow predictions for "+
			"rows with unseen values", s.Unseen,
			model.UnseenRefuse)
	case s.Unseen != "" && !protocol.PredictionRules.In(s.Protocol):
		// Older nodes cannot read a model that uses the `unseen` setting. A job with this setting
		// must therefore require a newer protocol version.
		return fieldError(s, "unseen", " is %s, which requires protocol version %d or later", s.Unseen,
			protocol.PredictionRules.Version())
	case s.Unseen != "" && !jobspec.Publishes(s):
		return fieldError(s, "unseen", " is %s, which requires a release, but publish is %s",
			s.Unseen, jobspec.PublishNone)
	case s.CanaryPercent > maxCanaryPercent:
		return fieldError(s, "canary", " is %d%%; set it to between 1%% and %d%%, or omit it to "+
			"release to all nodes at once",
			s.CanaryPercent, maxCanaryPercent)
	case s.CanaryPercent > 0 && !jobspec.Publishes(s):
		return fieldError(s, "canary", " requires a release, but publish is %s", jobspec.PublishNone)
	case s.Release != "" && !jobspec.Publishes(s):
		return fieldError(s, "release", " is %s, but publish is %s, so the job makes no release; "+
			"remove one of the two settings", s.Release, jobspec.PublishNone)
	}
	return nil
}

// releaseBounds returns the allowed ranges of the fields that apply only to jobs that publish a
// release.
func releaseBounds(s *choirv1.JobSpec) []fieldRange {
	if !jobspec.Publishes(s) {
		return nil
	}
	return []fieldRange{
		{"student_hidden", float64(s.StudentHidden), 0, 1 << 14},
		{"gate_int8_ppm", float64(s.GateInt8Ppm), 0, 1e6},
		{"gate_student_ppm", float64(s.GateStudentPpm), 0, 1e6},
		{"gate_pruned_ppm", float64(s.GatePrunedPpm), 0, 1e6},
		{"prune", float64(s.PrunePercent), 0, 99},
		{"student_rows", float64(s.StudentRows), 0, 1 << 22},
		{"student_temperature", s.StudentTemperature, 0.1, 100},
		{"student_epochs", float64(s.StudentEpochs), 0, 1000},
		{"student_rate", s.StudentRate, 0, 1e3},
	}
}

// maxAlgorithmBytes is the maximum size of an algorithm's settings, which are stored in the Raft
// log and sent in every task. From protocol version 3 on, the limit is maxLargeAlgorithmBytes
// instead, because the settings may list the many layers of an imported network.
const (
	maxAlgorithmBytes      = 16 << 10
	maxLargeAlgorithmBytes = 40 << 10
)

// checkTraining validates a job's `algorithm`, `schema` and `examples` settings. For `algorithm`,
// it checks only that the value is valid JSON within the size limit.
func checkTraining(s *choirv1.JobSpec, d jobspec.Declared, inside bool) ([]fieldRange, error) {
	if len(s.Algorithm) == 0 && s.Examples == nil && s.Publish == "" {
		return nil, jobspec.CheckLegacy(s, inside)
	}
	limit := maxAlgorithmBytes
	if protocol.LargeJobs.In(s.Protocol) {
		limit = maxLargeAlgorithmBytes
	}
	switch {
	case len(s.Algorithm) == 0 || len(s.Algorithm) > limit || !json.Valid(s.Algorithm):
		return nil, fmt.Errorf("job %s: algorithm must be valid JSON of 1 to %d bytes", s.Name, limit)
	case len(s.Hidden) > 0 || s.LocalEpochs != 0 || s.Batch != 0 || s.LearningRate != 0 ||
		s.Range != 0 || s.Clip != 0 || s.ServerRate != 0:
		return nil, fmt.Errorf("job %s: algorithm replaces hidden, local_epochs, batch, learning_rate, "+
			"range, clip and server_rate, and cannot be combined with them", s.Name)
	case s.Publish != "" && s.Publish != jobspec.PublishNone:
		return nil, fieldError(s, "publish",
			" is %.40q; set it to %s, or omit it to publish a release after the last round", s.Publish,
			jobspec.PublishNone)
	case !jobspec.Publishes(s) && len(s.Validation) > 0:
		return nil, fieldError(s, "publish", " is %s, but validation applies only to a job that "+
			"publishes a release",
			jobspec.PublishNone)
	}
	if len(s.Schema) == 0 {
		return nil, checkExamples(s, d)
	}
	if s.Examples != nil {
		return nil, fmt.Errorf("job %s: examples and schema are both set; use only one of them", s.Name)
	}
	if !inside {
		return nil, nil
	}
	schema, err := schemas.ParseSchema(s.Schema)
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", s.Name, err)
	}
	if err := schema.CheckPlain(); err != nil {
		return nil, fieldError(s, "schema", " %s: %w", schema.Name, err)
	}
	return nil, nil
}

// checkExamples checks a job whose examples are tensors rather than rows of a schema. Its model
// cannot predict on rows, so the job cannot publish a release.
func checkExamples(s *choirv1.JobSpec, d jobspec.Declared) error {
	switch x := s.Examples; {
	case x == nil || len(x.Input) < 1 || len(x.Input) > 8 || len(x.Ids) > 64:
		return fmt.Errorf("job %s: expected either a schema or an examples setting; examples.input "+
			"must have 1 to 8 dimensions, and examples.ids at most 64 entries", s.Name)
	case s.MinimumExamples > 0:
		return fmt.Errorf("job %s: minimum_examples requires a schema, but the job has none", s.Name)
	case jobspec.Publishes(s):
		return checkCapabilities(s, d, jobspec.WithoutSchema)
	}
	return nil
}

// checkWhere rejects empty or oversized conditions, and two conditions on the same node label.
func checkWhere(where []*choirv1.LabelMatch) error {
	for i, m := range where {
		if n := len(m.Label); n < 1 || n > maxText {
			return setting.Errorf("where", ": a label name has %d bytes; expected 1 to %d", n, maxText)
		}
		if slices.ContainsFunc(where[:i],
			func(o *choirv1.LabelMatch) bool { return o.Label == m.Label }) {
			return setting.Errorf("where", ": label %s is listed twice", m.Label)
		}
		if n := len(m.Values); n < 1 || n > 1024 {
			return setting.Errorf("where", ": label %s has %d values; expected 1 to 1024", m.Label, n)
		}
		for _, v := range m.Values {
			if n := len(v); n < 1 || n > maxText {
				return setting.Errorf("where", ": a value of label %s has %d bytes; expected 1 to %d",
					m.Label, n,
					maxText)
			}
		}
	}
	return nil
}

// minRounds returns the minimum number of training rounds. It is 0 for a query. It is also 0 for a
// job that starts from an existing model, because such a job may release that model without
// training.
func minRounds(s *choirv1.JobSpec) float64 {
	if s.Start != nil || len(s.StartStatistics) > 0 || jobspec.IsQuery(s) {
		return 0
	}
	return 1
}
