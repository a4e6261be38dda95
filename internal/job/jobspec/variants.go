package jobspec

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/model"
	"choir.example/model/compress"
	choirv1 "choir.example/proto/choir/v1"
)

// Variants returns the variants of a job's release, in the order in which they are evaluated and
// published.
func (d Declared) Variants(spec *choirv1.JobSpec) []string {
	names := []string{model.VariantFloat32}
	if d.Family.Has(capability.Compression) {
		names = append(names, model.VariantInt8)
		if spec.PrunePercent > 0 {
			names = append(names, model.VariantPrunedInt8)
		}
	} else if !studentOnly(d.Family) {
		return names
	}
	if !DisablesStudent(spec) && (SynthesisesRows(spec) || len(spec.Public) > 0) {
		names = append(names, model.VariantStudent, model.VariantStudentInt8)
	}
	return names
}

// Variants returns the names of the variants that a job's releases have. It is shorthand for
// Declare(spec).Variants(spec).
func Variants(spec *choirv1.JobSpec) []string { return Declare(spec).Variants(spec) }

// NoStudent is the architecture name that disables the student.
const NoStudent = "none"

// DisablesStudent reports whether a job's releases have no student because the job disables it.
func DisablesStudent(spec *choirv1.JobSpec) bool {
	return string(spec.GetStudent()) == `{"name":"`+NoStudent+`"}`
}

// SpecifiesStudent reports whether a job sets the student's architecture.
func SpecifiesStudent(spec *choirv1.JobSpec) bool {
	return len(spec.GetStudent()) > 0 && !DisablesStudent(spec)
}

// studentOnly reports whether the models of a family can be compressed only by distillation, and
// not by quantisation. This is true of imported tree ensembles, which have no weight matrices.
func studentOnly(family capability.Part) bool { return family.Inputs == schemas.InputsRawNaN }

// DistilsOnPublic reports whether a job's student is trained on the public data supplied with the
// job. This happens in two cases:
//
//   - The coordinators cannot generate synthetic rows to train the student on.
//   - The job has no training rounds, so its public data can only be meant for the student.
func DistilsOnPublic(spec *choirv1.JobSpec) bool {
	return len(spec.Public) > 0 && Publishes(spec) && !DisablesStudent(spec) &&
		(spec.Rounds == 0 || !SynthesisesRows(spec))
}

// SynthesisesRows reports whether the coordinators can generate synthetic rows for a student. They
// can generate numbers, categories and ids, but not texts or images.
//
// Synthetic rows ignore how closely history features follow each other. A student may train on them
// only if its gate uses real rows, because the gate could not notice the harm otherwise.
func SynthesisesRows(spec *choirv1.JobSpec) bool {
	schema, err := Schema(spec)
	return err != nil || schema == nil || compress.Synthesises(schema) &&
		(schema.History == nil || !Declare(spec).Synthetic)
}

// SamplesFeatures reports whether the coordinators can generate random inputs for the job's model.
// The quality gates use such inputs to compare the model with its quantised variants.
//
// Unlike SynthesisesRows, it accepts text columns that have a pretrained encoder. Random embeddings
// are good enough to compare variants, but not to train a student.
func SamplesFeatures(spec *choirv1.JobSpec) bool {
	schema, err := Schema(spec)
	return err != nil || schema == nil || schema.Image == nil &&
		!slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool {
			return c.Kind == schemas.Text && c.Encoder == "" || c.Kind == schemas.Sequence
		})
}

// Student returns the architecture of a job's student. A nil result means the default, a perceptron
// with one hidden layer. If the full model reads ids, texts or images, the student is normally the
// same network at half the width; see Job.Imported for the exceptions.
//
// The student recommends items that a user has already bought only if the full model does. This
// lets the quality gate compare both models on the same examples.
func (j Job) Student(spec *choirv1.JobSpec) (*model.Spec, error) {
	s, err := j.student(spec)
	if s != nil && err == nil && len(s.Layers) > 0 {
		s.Layers = slices.Clone(s.Layers)
		s.Layers[len(s.Layers)-1].Repeats = j.Network.Repeats()
	}
	return s, err
}

func (j Job) student(spec *choirv1.JobSpec) (*model.Spec, error) {
	if len(spec.Student) > 0 {
		a, err := decodeStudent(spec.Student)
		if err != nil || j.Schema == nil {
			return &model.Spec{}, err
		}
		return j.studentFor(spec, func(*schemas.Schema) model.Architecture { return a })
	}
	if j.Imported(spec) {
		return j.studentFor(spec, j.smallerStudent)
	}
	if j.Schema == nil || IsPlain(j.Schema) {
		return nil, nil
	}
	if half := j.halfWidthNetwork(); half != nil {
		return half, nil
	}
	// The full model is a recommender that predicts from item counts alone. It has no network to
	// shrink, so the student uses the schema's default architecture.
	s, err := model.DefaultArchitecture(j.Schema).Spec(j.Schema.Input(), j.Schema.Classes(),
		j.Schema.Tables()...)
	return &s, studentError(err)
}

// IsPlain reports whether the rows of a schema contain only numbers and categories.
func IsPlain(s *schemas.Schema) bool {
	ids, _ := s.IDColumn()
	return ids < 0 && s.Image == nil
}

// studentFor builds the network specification of a student. The `choose` callback selects the
// architecture, given the student's input schema (see studentView).
func (j Job) studentFor(
	spec *choirv1.JobSpec, choose func(*schemas.Schema) model.Architecture,
) (_ *model.Spec, err error) {
	if j.Schema, err = studentView(j.Schema); err != nil {
		return nil, setting.In("student", err)
	}
	s, err := j.buildStudent(spec, choose(j.Schema))
	return &s, studentError(err)
}

func (j Job) buildStudent(spec *choirv1.JobSpec, a model.Architecture) (s model.Spec, err error) {
	if a.Layers != nil && a.Loss == "" || j.Network.HasWindow() {
		// Use the full model's loss function if the student's settings have layers but no loss
		// function. If the full model predicts an interval, always use its loss function.
		a.Loss = j.Network.Spec().Loss
	}
	if err := a.CheckColumns(j.Schema); err != nil {
		return s, err
	}
	a = a.For(j.Schema)
	input, outputs, ids, err := shape(spec, j.Schema)
	if err != nil {
		return s, err
	}
	if s, err = a.Spec(input, outputs, ids...); err != nil {
		return s, err
	}
	network, err := s.Compile()
	if err == nil {
		err = network.CheckColumns(j.Schema)
	}
	return s, setting.In("architecture", err)
}

func decodeStudent(b []byte) (a model.Architecture, err error) {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&a); err != nil {
		return a, setting.Errorf("student", ": %w", err)
	}
	if canonical, err := json.Marshal(a); err != nil || !bytes.Equal(canonical, b) {
		return a, setting.Errorf("student", " is not in the canonical JSON encoding")
	}
	return a, nil
}

// studentError corrects the setting name in an error about a student's architecture. The original
// error names the "architecture" setting, but the user has to fix the "student" setting.
func studentError(err error) error {
	e := (*setting.Error)(nil)
	if !errors.As(err, &e) {
		return err
	}
	named := func(s string) string {
		if rest, ok := strings.CutPrefix(s, "architecture"); ok {
			return "student" + rest
		}
		return s
	}
	return &setting.Error{Path: named(e.Path), Name: named(e.Name), Err: e.Err}
}
