package compress

import (
	"context"
	"fmt"
	"math"
	"slices"

	"choir.example/model"
	"choir.example/model/data"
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

	numeric bool // the label is a number, so an output is no logit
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
// beside the teacher.
func Distil(ctx context.Context, teacher *model.Model, cfg DistilConfig) (*model.Model, error) {
	return distilledFrom(ctx, teacher, cfg, nil)
}

// DistilRows is Distil with given rows of features x, such as public ones, instead of synthetic
// rows. It does not read cfg.Rows.
func DistilRows(
	ctx context.Context, teacher *model.Model, cfg DistilConfig, x []float32,
) (*model.Model, error) {
	inputs := teacher.Network.Inputs()
	cfg.Rows = len(x) / inputs
	return distilledFrom(ctx, teacher, cfg, x[:cfg.Rows*inputs])
}

func distilledFrom(
	ctx context.Context, teacher *model.Model, cfg DistilConfig, x []float32,
) (*model.Model, error) {
	student, err := distil(ctx, teacher, cfg, x)
	if err != nil {
		return nil, fmt.Errorf("distil model %s: %w", teacher.Name, err)
	}
	return student, nil
}

func distil(
	ctx context.Context, teacher *model.Model, cfg DistilConfig, x []float32,
) (*model.Model, error) {
	if err := cfg.check(max(teacher.Network.Inputs(), teacher.Network.Outputs())); err != nil {
		return nil, err
	}
	cfg.numeric = teacher.Schema != nil && teacher.Schema.LabelColumn().Kind == data.Numeric
	network, learning, err := cfg.student(teacher.Network)
	if err != nil {
		return nil, err
	}
	if !sharpens(network) {
		cfg.Temperature = 1
	}
	if x == nil {
		x = teacher.Statistics.Synthetic(cfg.Rows, cfg.Seed)
	}
	params, err := cfg.teach(ctx, teacher, learning, x)
	if err != nil {
		return nil, err
	}
	sharpen(network, params, float32(cfg.Temperature))
	if !model.Finite(params) {
		return nil, fmt.Errorf("the student's parameters are not finite at temperature %v",
			cfg.Temperature)
	}
	student := *teacher
	student.Network, student.Params, student.Quantised = network, params, nil
	student.Variant = model.VariantStudent
	return &student, nil
}

// teach returns the parameters of a student that has learnt the teacher's softened answers to x.
func (cfg DistilConfig) teach(
	ctx context.Context, teacher *model.Model, student *model.Network, x []float32,
) ([]float32, error) {
	trainer, err := model.NewTrainer(student, cfg.Batch)
	if err != nil {
		return nil, err
	}
	y := make([]float32, cfg.Rows*student.Outputs())
	teacher.Predictor().Predict(x, y)
	if !model.Finite(y) {
		return nil, fmt.Errorf("the teacher's answers are not finite")
	}
	for i := range y {
		y[i] /= float32(cfg.Temperature)
	}
	student.Soften(y)
	params := student.Initial(cfg.Seed)
	for epoch := range cfg.Epochs {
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
	teacher *model.Network,
) (network, learning *model.Network, err error) {
	spec, err := cfg.architecture(teacher)
	if err != nil {
		return nil, nil, err
	}
	if network, err = spec.Compile(); err != nil {
		return nil, nil, err
	}
	if !slices.Equal(spec.Input, teacher.Spec().Input) ||
		!slices.Equal(network.OutputShape(), teacher.OutputShape()) {
		return nil, nil, fmt.Errorf("the student turns %v into %v, and the model %v into %v",
			spec.Input, network.OutputShape(), teacher.Spec().Input, teacher.OutputShape())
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
func (cfg DistilConfig) architecture(teacher *model.Network) (spec model.Spec, err error) {
	if cfg.Student != nil {
		spec = *cfg.Student
	} else if spec, err = cfg.perceptron(teacher); err != nil {
		return spec, err
	}
	spec.Loss = teacher.Spec().Loss
	if teacher.Outputs() == 1 && !cfg.numeric {
		spec.Loss = "logistic" // a single output is a logit
	}
	return spec, nil
}

// perceptron returns the usual student, which has one hidden layer.
func (cfg DistilConfig) perceptron(teacher *model.Network) (model.Spec, error) {
	if err := model.CheckMLP(teacher.Inputs(), []int{cfg.Hidden}); err != nil {
		return model.Spec{}, err
	}
	spec := teacher.Spec()
	if slices.ContainsFunc(spec.Layers, func(l model.LayerSpec) bool { return l.Rows != nil }) {
		return spec, fmt.Errorf("the model reads ids, so its student needs an architecture that does, too")
	}
	return model.Architecture{Name: "mlp", Hidden: []int{cfg.Hidden}}.Spec(spec.Input,
		teacher.Outputs())
}

// sharpens reports whether the outputs are a multiple of the last layer's parameters.
func sharpens(network *model.Network) bool {
	layers := network.Spec().Layers
	last := layers[len(layers)-1]
	return last.Kind == "dense" && last.Activation == ""
}

// sharpen undoes the temperature: the student learnt logits that were divided by it, so its output
// layer is multiplied by it.
func sharpen(network *model.Network, params []float32, temperature float32) {
	if temperature == 1 {
		return
	}
	tensors := network.Tensors()
	last := tensors[len(tensors)-2] // weights, then the bias
	for i := range params[last.Offset:] {
		params[last.Offset+i] *= temperature
	}
}
