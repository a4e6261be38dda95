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

// Variants is Declared.Variants for a specification that has not been read.
func Variants(spec *choirv1.JobSpec) []string { return Declare(spec).Variants(spec) }

// NoStudent is the name of a student's architecture that leaves the student out.
const NoStudent = "none"

// DisablesStudent reports whether a job asks for releases without a student.
func DisablesStudent(spec *choirv1.JobSpec) bool {
	return string(spec.GetStudent()) == `{"name":"`+NoStudent+`"}`
}

// SpecifiesStudent reports whether a job names the architecture of a student.
func SpecifiesStudent(spec *choirv1.JobSpec) bool {
	return len(spec.GetStudent()) > 0 && !DisablesStudent(spec)
}

// studentOnly reports whether a family has a student, though no weights to round: imported forests.
func studentOnly(family capability.Part) bool { return family.Inputs == schemas.InputsRawNaN }

// DistilsOnPublic reports whether a job's student learns from its public rows. Beside synthetic
// rows it does so only in a job of no rounds, where they serve nothing else.
func DistilsOnPublic(spec *choirv1.JobSpec) bool {
	return len(spec.Public) > 0 && Publishes(spec) && !DisablesStudent(spec) &&
		(spec.Rounds == 0 || !SynthesisesRows(spec))
}

// SynthesisesRows reports whether coordinators can generate synthetic rows for a student. They
// generate numbers, categories and ids, but no texts and images.
func SynthesisesRows(spec *choirv1.JobSpec) bool {
	schema, err := Schema(spec)
	return err != nil || schema == nil || compress.Synthesises(schema)
}

// SamplesFeatures reports whether coordinators can draw inputs on which gates compare a model with
// its rounded variants. Random vectors do for that, though they teach no student.
func SamplesFeatures(spec *choirv1.JobSpec) bool {
	schema, err := Schema(spec)
	return err != nil || schema == nil || schema.Image == nil &&
		!slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool {
			return c.Kind == schemas.Text && c.Encoder == "" || c.Kind == schemas.Sequence
		})
}

// Student returns the architecture of a job's student, or nil for the usual one, a perceptron with
// one hidden layer. A model that reads ids, texts or images usually has a student like itself, half
// as wide; for others see Imported. A student offers repeats if its model does, so that a gate
// compares the same examples.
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
	s, err := model.DefaultArchitecture(j.Schema).Spec(j.Schema.Input(), j.Schema.Classes(),
		j.Schema.Tables()...) // for counts alone
	return &s, studentError(err)
}

// IsPlain reports whether rows of a schema are only numbers and categories.
func IsPlain(s *schemas.Schema) bool {
	ids, _ := s.IDColumn()
	return ids < 0 && s.Image == nil
}

// studentFor builds the architecture that choose gives for the student's view of the schema.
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
		a.Loss = j.Network.Spec().Loss // that of the model, whatever the student's is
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

// StudentNeeds returns the oldest protocol version whose nodes can run a job's named student.
func StudentNeeds(spec *choirv1.JobSpec) uint32 {
	var a model.Architecture
	if SpecifiesStudent(spec) {
		a, _ = decodeStudent(spec.Student) // a malformed one is refused elsewhere
	}
	return a.Protocol()
}

func decodeStudent(b []byte) (a model.Architecture, err error) {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&a); err != nil {
		return a, setting.Errorf("student", ": %w", err)
	}
	if canonical, err := json.Marshal(a); err != nil || !bytes.Equal(canonical, b) {
		return a, setting.Errorf("student", " is not in canonical form")
	}
	return a, nil
}

// studentError makes an error about an architecture one about the key student.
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
