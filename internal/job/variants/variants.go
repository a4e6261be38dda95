// Package variants builds the compressed variants of a release: int8, pruned and distilled
// (student) models. The coordinators and choir model compress both use it through Builder.
package variants

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/compress"
	choirv1 "choir.example/proto/choir/v1"
)

// Builder builds the variants of one model. jobspec.Variants lists the variants that a job has.
type Builder struct {
	Job    jobspec.Job
	Spec   *choirv1.JobSpec
	Float  *model.Model
	Public []float32 // features of the public rows for training a student; may be nil
	// TeacherOutputs holds a separate teacher model's outputs for the public rows, in the format of
	// compress.DistilAnswers. If it is set, the student learns from these outputs instead of from
	// the float32 model (Builder.Float). The student's architecture then defaults to that of the
	// float32 model.
	TeacherOutputs []float32
	// TeacherItems is an alternative to TeacherOutputs for recommenders. It holds the teacher's top
	// items for each public row, and may be nil.
	TeacherItems []TopItems
	Progress     compress.Progress // receives progress reports while the student trains; may be nil

	student *model.Model // nil until the student has been built
}

// Build builds the named variant. The caller must build the float32 variant first, and must build
// the student before the int8 student.
func (c *Builder) Build(ctx context.Context, name string) (m *model.Model, err error) {
	if name == model.VariantFloat32 {
		return c.Float, nil
	}
	// Compression works only on choir's own layers, so first convert a model that an external
	// trainer has trained.
	if c.Float, err = c.Float.Native(); err != nil {
		return nil, err
	}
	switch name {
	case model.VariantInt8:
		return compress.Int8(c.Float)
	case model.VariantPrunedInt8:
		return compress.Prune(c.Float, float64(c.Spec.PrunePercent)/100, c.biasCorrectionRows())
	case model.VariantStudent:
		c.student, err = c.distil(ctx)
		return c.student, err
	case model.VariantStudentInt8:
		return compress.Int8(c.student)
	}
	return nil, fmt.Errorf("unknown variant %s", name)
}

// biasCorrectionRows returns the public rows that are used to correct the biases of a pruned model.
// A small sample is enough.
func (c *Builder) biasCorrectionRows() []float32 {
	return c.Public[:min(len(c.Public), 1000*c.Float.Network.Inputs())]
}

func (c *Builder) distil(ctx context.Context) (*model.Model, error) {
	cfg, err := c.distillation()
	if err != nil {
		return nil, err
	}
	switch {
	case c.TeacherItems != nil:
		return c.distilTopItems(ctx, cfg)
	case c.TeacherOutputs != nil:
		return compress.DistilAnswers(ctx, c.Float, cfg, c.Public, c.TeacherOutputs)
	case c.Public == nil:
		return compress.Distil(ctx, c.Float, cfg)
	}
	x := c.Public
	if lacking := cfg.Rows - len(x)/c.Float.Network.Inputs(); lacking > 0 &&
		jobspec.SynthesisesRows(c.Spec) {
		x = slices.Concat(x, c.Float.Statistics.Synthetic(lacking, cfg.Seed))
	}
	return compress.DistilRows(ctx, c.Float, cfg, x)
}

// distillation returns the training settings of the student. A student that reads ids, texts or
// images uses the job's optimiser, because plain SGD trains embeddings too slowly.
func (c *Builder) distillation() (cfg compress.DistilConfig, err error) {
	job, spec := c.Job, c.Spec
	cfg = compress.DistilConfig{
		Hidden: int(spec.StudentHidden), Rows: int(spec.StudentRows), Epochs: int(spec.StudentEpochs),
		Batch: job.Batch, Rate: spec.StudentRate, Temperature: spec.StudentTemperature,
		Seed: studentSeed(spec), Progress: c.Progress,
	}
	if cfg.Hidden == 0 {
		cfg.Hidden = max(1, firstLayerWidth(job.Network)/2)
	}
	if cfg.Rate == 0 {
		cfg.Rate = job.Local.Rate
	}
	if !jobspec.IsPlain(job.Schema) {
		cfg.Optimiser = job.Local.Optimiser
	}
	// Input encodings other than the standard one produce many inputs, which can make SGD diverge.
	// Use the job's gradient clipping for the student as well.
	if job.Schema.Inputs() != schemas.InputsStandard {
		cfg.Clip = job.Local.Clip
	}
	recorded := c.TeacherOutputs != nil || c.TeacherItems != nil
	if recorded || job.Imported(spec) {
		cfg.Optimiser, cfg.Batch, cfg.Clip = model.Optimiser{Kind: "adam"}, importedBatch, 0
		cfg.Rate = cmp.Or(explicitRate(spec), importedRate)
	}
	if recorded && len(spec.Student) == 0 {
		cfg.Student = new(c.Float.Network.Spec())
		return cfg, nil
	}
	cfg.Student, err = job.Student(spec)
	return cfg, err
}

// studentSeed returns the random seed for training the student. The seed depends on the job's name,
// unless the job has 0 rounds. `choir model push` submits such a job, and thus produces the same
// student as `choir model compress`.
func studentSeed(spec *choirv1.JobSpec) uint64 {
	name := spec.Name
	if spec.Rounds == 0 {
		name = ""
	}
	return seeds.Derive("choir/student/v1", spec.Seed, name, spec.Rounds)
}

// The student of an imported model always trains with Adam and these settings, because the job's
// own settings are meant for fine-tuning an already trained network.
const (
	importedBatch = 32
	importedRate  = .003
)

// explicitRate returns the student's learning rate if the job has changed it from
// jobspec.DefaultStudentRate. Otherwise it returns 0, so that the caller can choose a rate that
// suits its optimiser.
func explicitRate(spec *choirv1.JobSpec) float64 {
	if spec.StudentRate == jobspec.DefaultStudentRate {
		return 0
	}
	return spec.StudentRate
}

// firstLayerWidth returns the width of a network's first layer with weights.
func firstLayerWidth(n *model.Network) int {
	for _, t := range n.Tensors() {
		if t.Weight {
			return t.Outputs()
		}
	}
	return 1
}
