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
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// bindings ties each key of a description to its field of a specification, in both directions. Spec
// reports the first error in this order.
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
		same(&d.MinimumExamples, &s.MinimumExamples),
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

// Spec returns the specification that coordinators get for a complete description. schema is nil if
// the job's trainers have their own data. The files of validation and public travel beside the
// specification.
//
// Spec refuses values that the specification cannot hold. Coordinators check the rest, because
// other clients send specifications, too: see state.CheckSpec.
func (d Description) Spec(schema *schemas.Schema) (*choirv1.JobSpec, error) {
	if err := mechanism.CheckMasks(d.Privacy); err != nil { // before a cohort that follows from them
		return nil, err
	}
	if d.Publish == jobspec.PublishNone && d.Validation != "" {
		return nil, setting.Errorf("publish", " is %s, but validation is only for releases",
			jobspec.PublishNone)
	}
	if err := d.checkPersonalise(schema); err != nil {
		return nil, err
	}
	s := &choirv1.JobSpec{}
	for _, b := range d.bindings(s) {
		if err := b.write(); err != nil {
			return nil, err
		}
	}
	if s.PrunePercent == 0 {
		s.GatePrunedPpm = 0 // coordinators of protocol 1 do not know the field
	}
	if schema == nil {
		s.Examples = TrainerDataSchema()
		return s, nil
	}
	s.Schema = schema.Encode()
	if !jobspec.IsPlain(schema) && s.StudentRate == jobspec.DefaultStudentRate {
		s.StudentRate = 0 // the student takes the job's own rate
	}
	return s, nil
}

// FromSpec is the reverse of Spec: it returns the complete description of a job. The keys that name
// files stay empty.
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

// TrainerDataSchema describes the examples of trainers that have their own. choir sees none of
// them, and takes their sums for those of classes.
func TrainerDataSchema() *choirv1.Examples {
	return &choirv1.Examples{Input: []uint32{1}, Outputs: 2}
}

// algorithm binds the sections of the algorithm, and the window, which travels among the privacy
// settings.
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

// recurrence binds the key every. Coordinators add each run to the specification's rounds, so the
// rounds of one run have a field of their own.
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

// defaultDuration is how long a job without a duration waits for nodes that show no progress.
const defaultDuration = 30 * time.Second

func writeDuration(d *time.Duration) (uint64, error) {
	return toMilliseconds("duration", *cmp.Or(d, new(defaultDuration)), 100*time.Millisecond,
		7*24*time.Hour)
}

// readOptionalBool returns nil for false, as for all keys that a specification leaves empty.
func readOptionalBool(on bool) *bool {
	if !on {
		return nil
	}
	return &on
}

func readDuration(ms uint64) *time.Duration { return new(fromMilliseconds(ms)) }

// gate binds how much a variant may lose, which travels in millionths.
func gate(key string, value *float64, field *int64) binding {
	return converted(value, field, func(share float64) (int64, error) {
		if share < 0 || share > 1 {
			return 0, setting.Errorf(key, " is %v, want how much a variant may lose, 0 to 1", share)
		}
		return int64(share*1e6 + 0.5), nil
	}, fromMillionths)
}

// student binds an architecture, which travels as JSON unless it is the default.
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

// ParseRelease reads the name of a release, such as purchase@3. Without a version it is the newest.
func ParseRelease(text string) (*choirv1.ReleaseRef, error) {
	name, version, named := strings.Cut(text, "@")
	if err := setting.CheckName(name); err != nil {
		return nil, err
	}
	number, err := strconv.ParseUint(version, 10, 64)
	if named && (err != nil || number == 0) {
		return nil, fmt.Errorf("is %.80q, want a model and a version, such as %s@3", text, name)
	}
	return &choirv1.ReleaseRef{Model: name, Version: number}, nil
}
