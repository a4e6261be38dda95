package compress

import (
	"context"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// DistilConfig holds the settings for training a student.
type DistilConfig struct {
	Hidden int // width of the single hidden layer; ignored if Student is set
	Rows   int // number of synthetic rows
	Epochs int // number of passes over the rows
	Batch  int // batch size in rows
	// Rate is the learning rate of the first epoch. It decays linearly.
	Rate float64
	// Temperature softens the teacher's outputs; 1 leaves them unchanged. It is forced to 1 unless
	// the student's last layer is dense and has no activation.
	Temperature float64
	Seed        uint64 // seeds the synthetic rows, initialisation and shuffling

	// Student is the student's architecture; nil means one hidden layer. It must have the teacher's
	// input shape and number of outputs. The student uses the teacher's loss, so that the outputs
	// of both have the same meaning.
	Student   *model.Spec
	Optimiser model.Optimiser // the optimiser for training; its state is reset in each epoch
	Clip      float64         // maximum L2 norm of a batch's gradient; 0 disables clipping
	Progress  Progress        // receives progress reports; may be nil

	regression bool // the label is numeric, so outputs are not logits
}

// Progress receives a human-readable description of each stage of a distillation.
type Progress interface{ Begin(stage string) }

func (cfg DistilConfig) reportStage(format string, args ...any) {
	if cfg.Progress != nil {
		cfg.Progress.Begin(fmt.Sprintf(format, args...))
	}
}

// maxValues is the number of float32 values that fit in 1 GiB. The training rows and the teacher's
// outputs are each limited to this size.
const maxValues = 1 << 28

// check returns an error if a setting is out of range. The width argument is the number of values
// per row.
func (cfg DistilConfig) check(width int) error {
	switch {
	case cfg.Rows < 1 || int64(cfg.Rows)*int64(width) > maxValues:
		return fmt.Errorf("cannot distil on %d rows of %d features; the number of rows must be between "+
			"1 and %d",
			cfg.Rows, width, maxValues/width)
	case cfg.Epochs < 0:
		return fmt.Errorf("the number of epochs is %d; expected at least 0", cfg.Epochs)
	case !(cfg.Temperature > 0) || math.IsInf(cfg.Temperature, 0):
		return fmt.Errorf("the temperature is %v; expected a finite number above 0", cfg.Temperature)
	}
	return nil
}

// Distil trains a student to reproduce the teacher's outputs on synthetic rows. During training,
// the logits of both models are divided by the temperature (Hinton, Vinyals and Dean 2015, §2). The
// student shares the teacher's schema and statistics, and learns only from the teacher. If the
// teacher takes raw inputs, the student takes standardised ones.
func Distil(ctx context.Context, teacher *model.Model, cfg DistilConfig) (*model.Model, error) {
	return distilledFrom(ctx, teacher, cfg, nil, nil)
}

// DistilRows is like Distil but trains on the feature rows x, such as public data, instead of
// synthetic rows. It ignores cfg.Rows.
func DistilRows(
	ctx context.Context, teacher *model.Model, cfg DistilConfig, x []float32,
) (*model.Model, error) {
	inputs := teacher.Network.Inputs()
	cfg.Rows = len(x) / inputs
	return distilledFrom(ctx, teacher, cfg, x[:cfg.Rows*inputs], nil)
}

// DistilAnswers trains a student on the feature rows x and the teacher's precomputed outputs for
// them (logits or standardised numbers). Unlike DistilRows, it does not run the teacher. The model
// passed in is only a template that supplies the student's name, schema, statistics and loss; its
// parameters are not read.
func DistilAnswers(
	ctx context.Context, like *model.Model, cfg DistilConfig, x, answers []float32,
) (*model.Model, error) {
	inputs := like.Network.Inputs()
	cfg.Rows = len(x) / inputs
	if want := cfg.Rows * like.Network.Outputs(); len(answers) != want {
		return nil, fmt.Errorf("distil model %s: got %d outputs for %d rows; expected %d", like.Name,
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

// distil trains a student on the feature rows x and the teacher's outputs y. It generates synthetic
// rows if x is nil, and computes the outputs if y is nil. It modifies y.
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
		return nil, fmt.Errorf("training the student produced NaN or infinite parameters at "+
			"temperature %v",
			cfg.Temperature)
	}
	student.Network, student.Params = network, params
	return student, nil
}

// studentTemplate returns a copy of the teacher to serve as the starting point for the student, and
// the student's input shape. The caller replaces the copy's network and parameters.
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

// numElements returns the number of values in a tensor of the given shape.
func numElements(shape []int) int {
	n := 1
	for _, axis := range shape {
		n *= axis
	}
	return n
}

// trainingSet returns the rows in the student's input format, and the teacher's outputs for them.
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
		return nil, nil, fmt.Errorf("the teacher's outputs are not finite")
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
		cfg.reportStage("computing the teacher's predictions: %d of %d rows", from, cfg.Rows)
		to := min(from+atOnce, cfg.Rows)
		p.Predict(x[from*inputs:to*inputs], y[from*outputs:to*outputs])
	}
	return y, ctx.Err()
}

// trainStudent softens the teacher's outputs y, trains the student on x and y, and returns the
// student's parameters.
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
		cfg.reportStage("training the student: epoch %d of %d", epoch+1, cfg.Epochs)
		// Decrease the learning rate linearly over the epochs, which helps training to converge.
		rate := cfg.Rate * float64(cfg.Epochs-epoch) / float64(cfg.Epochs)
		if _, err := trainer.Train(ctx, params, x, y, model.TrainConfig{Epochs: 1, Rate: rate,
			Seed: cfg.Seed + uint64(epoch), Optimiser: cfg.Optimiser, Clip: cfg.Clip}); err != nil {
			return nil, err
		}
	}
	return params, nil
}

// student returns the student's network, and a copy for training whose loss accepts soft targets.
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
		return nil, nil, fmt.Errorf("the student has input shape %v and output shape %v; expected %v "+
			"and %v, to match the teacher",
			spec.Input, network.OutputShape(), input, teacher.OutputShape())
	}
	switch spec.Loss {
	case "logistic":
	case "softmax", "soft-labels":
		spec.Loss = "soft-labels"
	default:
		// With any other loss, the outputs are raw scores or regression values rather than
		// probabilities, so the student learns them with the squared error.
		spec.Loss = "squared"
	}
	learning, err = spec.Compile()
	return network, learning, err
}

// architecture returns the architecture of the finished student. Its loss is the one that the
// finished model uses, not the soft-target loss that is used during distillation.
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
		// A classifier with a single output produces a logit, which needs the logistic loss.
		spec.Loss = "logistic"
	}
	return spec, nil
}

// defaultStudent returns the default student, which has one hidden layer.
func (cfg DistilConfig) defaultStudent(teacher *model.Network, input []int) (model.Spec, error) {
	if err := model.CheckMLP(numElements(input), []int{cfg.Hidden}); err != nil {
		return model.Spec{}, err
	}
	spec := teacher.Spec()
	if slices.ContainsFunc(spec.Layers, func(l model.LayerSpec) bool {
		return l.Rows != nil && l.Kind != "forest"
	}) {
		return spec, fmt.Errorf("the model reads ids, so the student needs an architecture that also " +
			"reads ids")
	}
	return model.Architecture{Name: "mlp", Hidden: []int{cfg.Hidden}}.Spec(input, teacher.Outputs())
}

// canUndoTemperature reports whether the last layer is linear, so that scaling its parameters
// scales the outputs by the same factor.
func canUndoTemperature(network *model.Network) bool {
	layers := network.Spec().Layers
	last := layers[len(layers)-1]
	return last.Kind == "dense" && last.Activation == ""
}

// undoTemperature multiplies the parameters of the student's output layer by the temperature. This
// restores the scale of the logits, which were divided by the temperature for training.
func undoTemperature(network *model.Network, params []float32, temperature float32) {
	if temperature == 1 {
		return
	}
	tensors := network.Tensors()
	last := tensors[len(tensors)-2] // the last two tensors are the weights and the bias
	for i := range params[last.Offset:] {
		params[last.Offset+i] *= temperature
	}
}
