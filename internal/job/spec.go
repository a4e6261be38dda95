package job

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// bindings pairs each setting of the job description with its field in the specification s. Each
// pair (a binding) can copy the value in either direction. Spec applies the bindings in this order
// and reports the first error.
func (d *Description) bindings(s *choirv1.JobSpec) []binding {
	const day = 24 * time.Hour
	defaults := Defaults()
	return []binding{
		name("name", &d.Name, &s.Name),
		name("model", &d.Model, &s.Model),
		converted(&d.Where, &s.Where, parseWhere, formatWhere),
		converted(&d.Duration, &s.DurationMs, writeDuration, readDuration),
		milliseconds("wait", &d.Wait, &s.WaitMs, 0, day),
		milliseconds("seen", &d.Seen, &s.SeenMs, defaults.Seen, 7*day),
		d.algorithm(s),
		same(&d.Rounds, &s.Rounds),
		same(&d.WeightCap, &s.WeightCap),
		same(&d.MinimumCohort, &s.MinimumCohort),
		same(&d.Parties, &s.Parties),
		same(&d.MinimumExamples, &s.MinimumExamples),
		same(&d.MinimumValidationRows, &s.MinimumValidationRows),
		same(&d.Goal, &s.Goal),
		same(&d.OverSelection, &s.OverSelectionPercent),
		same(&d.MaxAttempts, &s.MaxAttempts),
		same(&d.Seed, &s.Seed),
		same(&d.BudgetRounds, &s.BudgetRounds),
		same(&d.StopEarly.Patience, &s.Patience),
		converted(&d.StopEarly.MinGain, &s.MinGainPpm, gainInMillionths, fromMillionths),
		d.recurrence(s),
		same(&d.Publish, &s.Publish),
		unlessDefault(&d.Release, &s.Release, ReleaseLast),
		percent(&d.Canary, &s.CanaryPercent),
		same(&d.Purpose, &s.Purpose),
		converted(&d.Start, &s.Start, parseStart, formatStart),
		unlessDefault(&d.Unseen, &s.Unseen, defaults.Unseen),
		same(&d.Alert, &s.Alert),
		same(&d.Unsure, &s.Unsure),
		converted(&d.Personalise, &s.Personalise,
			func(*bool) (bool, error) { return d.Personalises(), nil },
			readOptionalBool),
		gate("gate_int8", &d.GateInt8, &s.GateInt8Ppm),
		percent(&d.Prune, &s.PrunePercent),
		gate("gate_pruned", &d.GatePruned, &s.GatePrunedPpm),
		gate("gate_student", &d.GateStudent, &s.GateStudentPpm),
		converted(&d.GateAnswers, &s.GateAnswers,
			func(on *bool) (bool, error) { return on != nil && *on, nil }, readOptionalBool),
		student(&d.Student, &s.Student),
		same(&d.StudentHidden, &s.StudentHidden),
		same(&d.StudentRows, &s.StudentRows),
		same(&d.StudentTemperature, &s.StudentTemperature),
		same(&d.StudentEpochs, &s.StudentEpochs),
		same(&d.StudentRate, &s.StudentRate),
		same(&d.Protocol, &s.Protocol),
		unlessDefault(&d.PresentPercent, &s.PresentPercent, defaults.PresentPercent),
		unlessDefault(&d.KeepModels, &s.KeepModels, defaults.KeepModels),
	}
}

// Spec converts a job description to the specification that is sent to the coordinators. Call
// Complete first, to fill in the defaults. schema is nil if the job's trainers have their own data.
// The files of validation rows and public rows are sent separately.
//
// Spec rejects only values that the specification cannot represent. The coordinators validate the
// rest, because other clients also send specifications; see state.CheckSpec.
func (d Description) Spec(schema *schemas.Schema) (*choirv1.JobSpec, error) {
	// Check the secure aggregation settings first, because the default cohort size is derived from
	// them. Otherwise a mistake in them could be reported as an invalid cohort size.
	if err := mechanism.CheckMasks(d.Privacy); err != nil {
		return nil, err
	}
	if d.Publish == jobspec.PublishNone && d.Validation != "" {
		return nil, setting.Errorf("publish", " is %s, but validation applies only to jobs that "+
			"publish a release; remove one of the two keys",
			jobspec.PublishNone)
	}
	if err := d.checkPersonalise(schema); err != nil {
		return nil, err
	}
	if mechanism.Central(d.Privacy) && d.Every != 0 {
		return nil, mechanism.NotCentral("every", "a device's budget is never renewed")
	}
	d.Privacy.Statistics = mechanism.Central(d.Privacy) && protect.HasStatistics(schema)
	s := &choirv1.JobSpec{}
	for _, b := range d.bindings(s) {
		if err := b.write(); err != nil {
			return nil, err
		}
	}
	if s.PrunePercent == 0 {
		// The job has no pruned variant, so omit that variant's quality gate, as stored jobs do.
		s.GatePrunedPpm = 0
	}
	if schema == nil {
		s.Examples = TrainerDataSchema()
		return s, nil
	}
	s.Schema = schema.Encode()
	if d.Duration == nil && schema.Problem() == schemas.Texts {
		s.DurationMs = uint64(textDuration.Milliseconds())
	}
	if !jobspec.IsPlain(schema) && s.StudentRate == jobspec.DefaultStudentRate {
		// If the model reads ids, texts or images, its student model is trained with the job's own
		// learning rate by default. Setting StudentRate to 0 selects that rate.
		s.StudentRate = 0
	}
	return s, nil
}

// FromSpec is the inverse of Spec: it returns the complete description of a job. Keys that refer to
// files are left empty.
func FromSpec(s *choirv1.JobSpec) (Description, error) {
	d := Defaults()
	for _, b := range d.bindings(s) {
		if err := b.read(); err != nil {
			return Description{}, err
		}
	}
	if s.PrunePercent == 0 {
		d.GatePruned = Defaults().GatePruned
	}
	return d, nil
}

// TrainerDataSchema returns a placeholder example shape. It is for jobs whose trainers read their
// own data, which choir never sees. The placeholder has two outputs, so that choir evaluates the
// model as a classifier.
func TrainerDataSchema() *choirv1.Examples {
	return &choirv1.Examples{Input: []uint32{1}, Outputs: 2}
}

// algorithm returns a binding that copies the algorithm settings between the job description and
// the job specification. The binding also copies the `window` setting, because the specification
// stores it among the algorithm's privacy settings.
func (d *Description) algorithm(s *choirv1.JobSpec) binding {
	return binding{
		write: func() (err error) {
			settings := WithOptimiser(d.Settings)
			if err := d.planPrivacy(&settings); err != nil {
				return err
			}
			s.Algorithm, err = jobspec.Encode(&settings)
			return err
		},
		read: func() error {
			settings, err := jobspec.Settings(s)
			if err != nil {
				return err
			}
			d.Settings = *settings
			if days := d.Privacy.Window; days != 0 {
				d.Window, d.Privacy.Window = fmt.Sprintf("%dd", days), 0
			}
			return nil
		},
	}
}

// recurrence returns a binding that copies the `every` setting, which makes a job recur. It also
// stores the number of rounds per run in the specification's EveryRounds field. The Rounds field
// cannot hold that number, because the coordinators increase it with each run.
func (d *Description) recurrence(s *choirv1.JobSpec) binding {
	return binding{
		write: func() error {
			if d.Every != 0 {
				s.EveryMs, s.EveryRounds = uint64(max(d.Every, 0)/time.Millisecond), d.Rounds
			}
			return nil
		},
		read: func() error {
			d.Every, d.Rounds = fromMilliseconds(s.EveryMs), cmp.Or(s.EveryRounds, s.Rounds)
			return nil
		},
	}
}

// defaultDuration is the default for a job's `duration` setting. The setting limits how long a job
// waits for nodes that make no progress.
const defaultDuration = 30 * time.Second

func writeDuration(d *time.Duration) (uint64, error) {
	return toMilliseconds("duration", *cmp.Or(d, new(defaultDuration)), 100*time.Millisecond,
		7*24*time.Hour)
}

// readOptionalBool converts a boolean field of a job specification to an optional setting. The
// specification does not distinguish false from unset, so false becomes nil.
func readOptionalBool(on bool) *bool {
	if !on {
		return nil
	}
	return &on
}

func readDuration(ms uint64) *time.Duration { return new(fromMilliseconds(ms)) }

// gate returns the binding for the tolerance of a quality gate. The job description holds the
// tolerance as a fraction, and the specification holds it in millionths.
func gate(key string, value *float64, field *int64) binding {
	return converted(value, field, func(share float64) (int64, error) {
		if share < 0 || share > 1 {
			return 0, setting.Errorf(key, " is %v; expected a maximum quality loss from 0 to 1", share)
		}
		return int64(share*1e6 + 0.5), nil
	}, fromMillionths)
}

// student returns a binding that copies the student model's architecture between the job
// description and the job specification. The specification stores the architecture as JSON. It
// stores nothing for the default architecture.
func student(value *model.Architecture, field *[]byte) binding {
	return binding{
		write: func() (err error) {
			if !reflect.DeepEqual(*value, model.Architecture{}) {
				*field, err = json.Marshal(*value)
			}
			return err
		},
		read: func() error {
			if len(*field) == 0 {
				return nil
			}
			return setting.In("student", json.Unmarshal(*field, value))
		},
	}
}

func parseStart(text string) (*choirv1.ReleaseRef, error) {
	if text == "" {
		return nil, nil
	}
	ref, err := ParseRelease(text)
	if err != nil {
		return nil, setting.Errorf("start", " %w", err)
	}
	return ref, nil
}

func formatStart(ref *choirv1.ReleaseRef) string {
	if ref.GetVersion() == 0 {
		return ref.GetModel()
	}
	return fmt.Sprintf("%s@%d", ref.Model, ref.Version)
}

// ParseRelease parses a release name such as purchase@3. A name without a version refers to the
// newest release.
func ParseRelease(text string) (*choirv1.ReleaseRef, error) {
	name, version, named := strings.Cut(text, "@")
	if err := setting.CheckName(name); err != nil {
		return nil, err
	}
	number, err := strconv.ParseUint(version, 10, 64)
	if named && (err != nil || number == 0) {
		return nil, fmt.Errorf("is %.80q; expected a model and a version, such as %s@3", text, name)
	}
	return &choirv1.ReleaseRef{Model: name, Version: number}, nil
}
