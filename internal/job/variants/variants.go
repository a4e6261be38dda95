// Package variants makes the variants of a release: int8, a pruned model and a student.
// Coordinators and choir model compress both use it.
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

// Builder makes the variants of one model. jobspec.Variants says which a job has.
type Builder struct {
	Job    jobspec.Job
	Spec   *choirv1.JobSpec
	Float  *model.Model
	Public []float32 // features of the public rows that a student learns from; may be nil
	// outputs of another teacher for the public rows, as compress.DistilAnswers takes them; may be
	// nil. The usual student then has the architecture of Float
	TeacherOutputs []float32
	// in place of TeacherOutputs, the best items of another recommender for each public row; may be
	// nil
	TeacherItems []TopItems
	Progress     compress.Progress // may be nil

	student *model.Model // nil until it is made
}

// Build makes a variant. Float32 comes first, and a student before its int8 form.
func (c *Builder) Build(ctx context.Context, name string) (m *model.Model, err error) {
	if name == model.VariantFloat32 {
		return c.Float, nil
	}
	if c.Float, err = c.Float.Native(); err != nil { // a trainer's model in choir's layers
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
	return nil, fmt.Errorf("variant %s is unknown", name)
}

// biasCorrectionRows returns the rows that correct the biases of a pruned model. A few are enough.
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
// images trains with the job's own optimiser: plain SGD hardly moves embeddings.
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
	if job.Schema.Inputs() != schemas.InputsStandard { // among so many inputs, unclipped SGD can diverge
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

// studentSeed ignores the name of a job without rounds, so that a push makes the student that choir
// model compress has shown.
func studentSeed(spec *choirv1.JobSpec) uint64 {
	name := spec.Name
	if spec.Rounds == 0 {
		name = ""
	}
	return seeds.Derive("choir/student/v1", spec.Seed, name, spec.Rounds)
}

// The student of an imported model trains with Adam, whatever its job does: the job's settings are
// for a network that has learnt already.
const (
	importedBatch = 32
	importedRate  = .003
)

// explicitRate returns the student's rate, or 0 if it is the usual one for plain SGD.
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
