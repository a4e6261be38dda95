package jobspec

import (
	"choir.example/internal/data/schemas"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// DefaultStudentRate is the default learning rate of a student that is trained with plain SGD. A
// student that reads ids, texts or images uses the job's optimiser instead, and by default the
// job's learning rate.
const DefaultStudentRate = 0.3

// Imported reports whether a job's model is treated as imported from another framework. That is the
// case if the model reads raw inputs, is trained by an external trainer, is a pretrained image
// network, or cannot be built at half its width.
//
// The default student is normally a half-width copy of the model. For an imported model it is
// [SmallStudent] instead. A half-width copy of such a model could still be large, or could break
// layers that divide their channels into groups.
func (j Job) Imported(spec *choirv1.JobSpec) bool {
	switch {
	case j.Schema == nil:
		return false
	case isRaw(j.Schema) || spec.Imported:
		return true
	}
	half := j.halfWidthNetwork()
	if IsPlain(j.Schema) || half == nil {
		return false
	}
	if s, err := Settings(spec); err == nil && j.Schema.Image != nil &&
		s.Architecture.Layers != nil && (spec.Rounds == 0 || spec.Start != nil) {
		return true
	}
	_, err := half.Compile()
	return err != nil
}

// halfWidthNetwork returns the job's network at half its width, or nil if the model has no
// trainable network.
func (j Job) halfWidthNetwork() *model.Spec {
	if j.Network.Trained() == nil {
		return nil
	}
	return new(j.Network.Trained().Spec().Half())
}

func isRaw(s *schemas.Schema) bool {
	return s.Inputs() == schemas.InputsRaw || s.Inputs() == schemas.InputsRawNaN
}

// studentView returns the schema as the student reads it. If the full model reads raw column
// values, the student uses the standard input encoding instead. Otherwise the schema is unchanged.
func studentView(s *schemas.Schema) (*schemas.Schema, error) {
	if isRaw(s) {
		return s.WithInputs(schemas.InputsStandard)
	}
	return s, nil
}

// SmallStudent returns a small student architecture that depends only on the schema.
func SmallStudent(s *schemas.Schema) model.Architecture {
	switch defaultArch := model.DefaultArchitecture(s); {
	case s.Image != nil:
		return smallCNN(s)
	case IsPlain(s):
		return model.Architecture{Name: "mlp", Hidden: []int{32, 32}}
	case defaultArch.Name == "next-item":
		return defaultArch
	}
	return model.Architecture{Name: model.WideDeepName, Hidden: []int{32}}
}

// smallerStudent returns the architecture from SmallStudent, narrowed if it is too large. If the
// student is a multilayer perceptron, its hidden layers are halved in width until the student has
// at most half as many parameters as the full model. Each layer keeps at least 8 units.
//
// The student of an imported tree ensemble is not narrowed, because a small network approximates
// trees poorly.
func (j Job) smallerStudent(s *schemas.Schema) model.Architecture {
	a := SmallStudent(s)
	for a.Name == "mlp" && a.Hidden[0] > 8 && j.Schema.Inputs() != schemas.InputsRawNaN &&
		a.Hidden[0]*(s.Features()+a.Hidden[0]+s.Classes()) > j.Network.Size()/2 {
		a.Hidden = []int{a.Hidden[0] / 2, a.Hidden[0] / 2}
	}
	return a
}

// smallCNN returns a convolutional network that halves the image until its longer side is at most
// 4. It halves large images with strides, which are cheaper, and smaller ones with pooling. For 28
// × 28 pixels and 10 classes the network has 24,000 parameters.
func smallCNN(s *schemas.Schema) model.Architecture {
	var layers []model.LayerSpec
	height, width := s.Input()[0], s.Input()[1]
	for filters := 16; len(layers) == 0 || max(height, width) > 4; {
		conv := model.LayerSpec{Kind: "conv", Filters: filters, Kernel: 3, Padding: 1,
			Activation: "relu"}
		if max(height, width) > 48 || min(height, width) < 2 {
			conv.Stride, height, width = 2, (height+1)/2, (width+1)/2
			layers = append(layers, conv)
		} else {
			height, width, filters = height/2, width/2, 32
			layers = append(layers, conv, model.LayerSpec{Kind: "maxpool", Kernel: 2})
		}
	}
	a := model.Architecture{Loss: "softmax", Layers: append(layers, model.LayerSpec{Kind: "flatten"},
		model.LayerSpec{Kind: "dense", Units: min(max(2*s.Classes(), 32), 128), Activation: "relu"},
		model.LayerSpec{Kind: "dense", Units: s.Classes()})}
	if s.LabelColumn().Kind == schemas.Numeric {
		a.Loss = "squared"
	} else if s.Classes() == 1 {
		a.Loss = "logistic"
	}
	return a
}
