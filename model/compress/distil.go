package compress

import (
	"context"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// DistilConfig says how a student is trained.
type DistilConfig struct {
	Hidden int // width of its one hidden layer; Student replaces it
	Rows   int // number of synthetic rows
	Epochs int // passes over them
	Batch  int // rows in a step
	// learning rate of the first epoch, which falls linearly
	Rate float64
	// softens the teacher's answers; 1 keeps them as they are. It is 1 for a student whose last layer
	// is not a dense one without activation
	Temperature float64
	Seed        uint64 // for the rows, the student's initial parameters and the order

	// architecture of the student; nil for one hidden layer. It has the teacher's input and number of
	// outputs. The student's loss is the teacher's, so that its answers mean the same
	Student   *model.Spec
	Optimiser model.Optimiser // starts anew in each epoch
	Clip      float64         // largest L2 norm of a batch's gradient; 0 for no clipping
	Progress  Progress        // may be nil

	regression bool // the label is a number, so an output is no logit
}

// Progress is told each stage of a distillation, in words for people.
type Progress interface{ Begin(stage string) }

func (cfg DistilConfig) reportStage(format string, args ...any) {
	if cfg.Progress != nil {
		cfg.Progress.Begin(fmt.Sprintf(format, args...))
	}
}

// maxValues is the largest number of values in the rows, or in the answers to them: 1 GiB.
const maxValues = 1 << 28

// check returns an error that names a setting out of range. width is the number of features.
func (cfg DistilConfig) check(width int) error {
	switch {
	case cfg.Rows < 1 || int64(cfg.Rows)*int64(width) > maxValues:
		return fmt.Errorf("%d rows of %d features, want 1 to %d rows", cfg.Rows, width, maxValues/width)
	case cfg.Epochs < 0:
		return fmt.Errorf("%d epochs, want at least 0", cfg.Epochs)
	case !(cfg.Temperature > 0) || math.IsInf(cfg.Temperature, 0):
		return fmt.Errorf("temperature %v, want a finite number above 0", cfg.Temperature)
	}
	return nil
}

// Distil trains a student on the teacher's softened answers to synthetic rows (Hinton, Vinyals and
// Dean 2015, §2: both targets and the student's logits are divided by the temperature during
// training). The student shares the teacher's schema and statistics, and learns from nothing else
// beside the teacher. Where the teacher has raw inputs, the student has standard ones.
func Distil(ctx context.Context, teacher *model.Model, cfg DistilConfig) (*model.Model, error) {
	return distilledFrom(ctx, teacher, cfg, nil, nil)
}

// DistilRows is Distil with given rows of features x, such as public ones, instead of synthetic
// rows. It does not read cfg.Rows.
func DistilRows(
	ctx context.Context, teacher *model.Model, cfg DistilConfig, x []float32,
) (*model.Model, error) {
	inputs := teacher.Network.Inputs()
	cfg.Rows = len(x) / inputs
	return distilledFrom(ctx, teacher, cfg, x[:cfg.Rows*inputs], nil)
}

// DistilAnswers is DistilRows for a teacher of which only the outputs for x are known: logits, or
// standardised numbers. like gives the student its name, schema, statistics and loss; its
// parameters are not read.
func DistilAnswers(
	ctx context.Context, like *model.Model, cfg DistilConfig, x, answers []float32,
) (*model.Model, error) {
	inputs := like.Network.Inputs()
	cfg.Rows = len(x) / inputs
	if want := cfg.Rows * like.Network.Outputs(); len(answers) != want {
		return nil, fmt.Errorf("distil model %s: %d outputs for %d rows, want %d", like.Name,
			len(answers), cfg.Rows, want)
	}
	return distilledFrom(ctx, like, cfg, x[:cfg.Rows*inputs], slices.Clone(answers))
}

func distilledFrom(
	ctx context.Context, teacher *model.Model, cfg DistilConfig, x, y []float32,
) (*model.Model, error) {
	student, err := distil(ctx, teacher, cfg, x, y)
	if err != nil {
		return nil, fmt.Errorf("distil model %s: %w", teacher.Name, err)
	}
	return student, nil
}

// distil draws the rows x if they are nil, and likewise asks the teacher for y, which it changes.
func distil(
	ctx context.Context, teacher *model.Model, cfg DistilConfig, x, y []float32,
) (*model.Model, error) {
	student, input, err := studentTemplate(teacher)
	if err != nil {
		return nil, err
	}
	cfg.regression = teacher.Schema != nil && teacher.Schema.LabelColumn().Kind == schemas.Numeric
	if err := cfg.check(max(numElements(input), teacher.Network.Outputs())); err != nil {
		return nil, err
	}
	network, learning, err := cfg.student(teacher.Network, input)
	if err != nil {
		return nil, err
	}
	if !canUndoTemperature(network) {
		cfg.Temperature = 1
	}
	if x, y, err = cfg.trainingSet(ctx, teacher, x, y); err != nil {
		return nil, err
	}
	params, err := cfg.trainStudent(ctx, learning, x, y)
	if err != nil {
		return nil, err
	}
	undoTemperature(network, params, float32(cfg.Temperature))
	if !model.Finite(params) {
		return nil, fmt.Errorf("the student's parameters are not finite at temperature %v",
			cfg.Temperature)
	}
	student.Network, student.Params = network, params
	return student, nil
}

// studentTemplate returns a teacher's student without network and parameters, and the shape of its
// input.
func studentTemplate(teacher *model.Model) (_ *model.Model, input []int, err error) {
	m := *teacher
	m.Quantised, m.Variant = nil, model.VariantStudent
	if m.Statistics != nil {
		if m.Statistics, _, _, err = m.Statistics.Standardised(nil, nil); err != nil {
			return nil, nil, err
		}
	}
	if m.Statistics == teacher.Statistics {
		return &m, teacher.Network.Spec().Input, nil
	}
	m.Schema = m.Statistics.Schema()
	return &m, m.Schema.Input(), nil
}

// numElements is the number of values in a shape.
func numElements(shape []int) int {
	n := 1
	for _, axis := range shape {
		n *= axis
	}
	return n
}

// trainingSet returns rows as the student reads them, and the teacher's outputs for them.
func (cfg DistilConfig) trainingSet(
	ctx context.Context, teacher *model.Model, x, y []float32,
) (_, _ []float32, err error) {
	if x == nil {
		x = teacher.Statistics.Synthetic(cfg.Rows, cfg.Seed)
	}
	if y == nil {
		if y, err = cfg.teacherOutputs(ctx, teacher, x); err != nil {
			return nil, nil, err
		}
	}
	if !model.Finite(y) {
		return nil, nil, fmt.Errorf("the teacher's answers are not finite")
	}
	if teacher.Statistics != nil {
		_, x, y, err = teacher.Statistics.Standardised(x, y)
	}
	return x, y, err
}

// teacherOutputs returns the teacher's outputs for the rows x.
func (cfg DistilConfig) teacherOutputs(
	ctx context.Context, teacher *model.Model, x []float32,
) ([]float32, error) {
	const atOnce = 3 << 10
	p, inputs, outputs := teacher.Predictor(), teacher.Network.Inputs(), teacher.Network.Outputs()
	y := make([]float32, cfg.Rows*outputs)
	for from := 0; from < cfg.Rows && ctx.Err() == nil; from += atOnce {
		cfg.reportStage("the teacher has answered %d of %d rows", from, cfg.Rows)
		to := min(from+atOnce, cfg.Rows)
		p.Predict(x[from*inputs:to*inputs], y[from*outputs:to*outputs])
	}
	return y, ctx.Err()
}

// trainStudent returns the parameters of a student that has learnt the softened outputs y for x.
func (cfg DistilConfig) trainStudent(
	ctx context.Context, student *model.Network, x, y []float32,
) ([]float32, error) {
	trainer, err := model.NewTrainer(student, cfg.Batch)
	if err != nil {
		return nil, err
	}
	for i := range y {
		y[i] /= float32(cfg.Temperature)
	}
	student.Soften(y)
	params := student.Initial(cfg.Seed)
	for epoch := range cfg.Epochs {
		cfg.reportStage("student, epoch %d of %d", epoch+1, cfg.Epochs)
		rate := cfg.Rate * float64(cfg.Epochs-epoch) / float64(cfg.Epochs) // falls linearly to settle
		if _, err := trainer.Train(ctx, params, x, y, model.TrainConfig{Epochs: 1, Rate: rate,
			Seed: cfg.Seed + uint64(epoch), Optimiser: cfg.Optimiser, Clip: cfg.Clip}); err != nil {
			return nil, err
		}
	}
	return params, nil
}

// student returns the student's network, and the same one with the loss for soft targets.
func (cfg DistilConfig) student(
	teacher *model.Network, input []int,
) (network, learning *model.Network, err error) {
	spec, err := cfg.architecture(teacher, input)
	if err != nil {
		return nil, nil, err
	}
	if network, err = spec.Compile(); err != nil {
		return nil, nil, err
	}
	if !slices.Equal(spec.Input, input) ||
		!slices.Equal(network.OutputShape(), teacher.OutputShape()) {
		return nil, nil, fmt.Errorf("the student turns %v into %v, and the model %v into %v",
			spec.Input, network.OutputShape(), input, teacher.OutputShape())
	}
	switch spec.Loss {
	case "logistic":
	case "softmax", "soft-labels":
		spec.Loss = "soft-labels"
	default:
		spec.Loss = "squared" // scores and numbers have no probabilities
	}
	learning, err = spec.Compile()
	return network, learning, err
}

// architecture returns the student's architecture, with the loss that it has in the end.
func (cfg DistilConfig) architecture(
	teacher *model.Network, input []int,
) (spec model.Spec, err error) {
	if cfg.Student != nil {
		spec = *cfg.Student
	} else if spec, err = cfg.defaultStudent(teacher, input); err != nil {
		return spec, err
	}
	spec.Loss = teacher.Spec().Loss
	if teacher.Outputs() == 1 && !cfg.regression {
		spec.Loss = "logistic" // a single output is a logit
	}
	return spec, nil
}

// defaultStudent returns the usual student, which has one hidden layer.
func (cfg DistilConfig) defaultStudent(teacher *model.Network, input []int) (model.Spec, error) {
	if err := model.CheckMLP(numElements(input), []int{cfg.Hidden}); err != nil {
		return model.Spec{}, err
	}
	spec := teacher.Spec()
	if slices.ContainsFunc(spec.Layers, func(l model.LayerSpec) bool {
		return l.Rows != nil && l.Kind != "forest"
	}) {
		return spec, fmt.Errorf("the model reads ids, so its student needs an architecture that does, too")
	}
	return model.Architecture{Name: "mlp", Hidden: []int{cfg.Hidden}}.Spec(input, teacher.Outputs())
}

// canUndoTemperature reports whether the outputs are a multiple of the last layer's parameters.
func canUndoTemperature(network *model.Network) bool {
	layers := network.Spec().Layers
	last := layers[len(layers)-1]
	return last.Kind == "dense" && last.Activation == ""
}

// undoTemperature undoes the temperature: the student learnt logits that were divided by it, so its
// output layer is multiplied by it.
func undoTemperature(network *model.Network, params []float32, temperature float32) {
	if temperature == 1 {
		return
	}
	tensors := network.Tensors()
	last := tensors[len(tensors)-2] // weights, then the bias
	for i := range params[last.Offset:] {
		params[last.Offset+i] *= temperature
	}
}
