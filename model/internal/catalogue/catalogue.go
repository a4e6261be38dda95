// Package catalogue defines the named architectures, such as "cnn" and "wide-deep", and derives
// smaller student architectures for distillation. [Named] looks up an architecture, and [Half]
// derives a student. The package only builds specs; package nn compiles and runs them.
//
// Package model re-exports some of these functions under the same names. See that package for their
// documentation.
package catalogue

import (
	"fmt"
	"maps"
	"slices"

	"choir.example/internal/config/nearest"
	"choir.example/model/internal/nn"
)

// architecture describes a named architecture: its default shapes and a function that adds its
// layers.
type architecture struct {
	input   []int
	outputs int
	ids     []int // default number of ids in each embedding table
	build   func(b *builder, outputs int)
}

// architectures holds the named architectures, keyed by name.
var architectures = map[string]architecture{
	"linear":   {[]int{16}, 1, nil, linear},
	"logistic": {[]int{16}, 1, nil, logisticRegression},
	"svm":      {[]int{16}, 1, nil, linearSVM},
	"mlp":      {[]int{784}, 10, nil, mcMahan2NN},
	WideDeep:   {[]int{16}, 1, nil, wideDeep},
	"cnn":      {[]int{28, 28, 1}, 10, nil, mcMahanCNN},
	"mobile":   {[]int{28, 28, 1}, 10, nil, mobileNet},
	"shuffle":  {[]int{28, 28, 1}, 10, nil, shuffleNet},
	Strided:    {[]int{28, 28, 1}, 10, nil, stridedCNN},

	"rnn":                  {[]int{80}, 90, nil, charRNN},
	"lstm":                 {[]int{80}, 90, nil, charLSTM},
	"text":                 {[]int{128}, 77, []int{1 << 14}, textBag},
	"next-item":            {[]int{20}, 1001, []int{1001}, nextItem},
	"recommend-mlp":        {[]int{2}, 1, []int{1000, 1000}, recommendMLP},
	"recommend-lstm":       {[]int{1, 2}, 1, []int{1000, 1000}, recommendLSTM},
	"matrix-factorisation": {[]int{2}, 1, []int{1000, 1000}, matrixFactorisation},
}

// Architectures lists the names of all architectures.
func Architectures() []string { return slices.Sorted(maps.Keys(architectures)) }

func Named(name string, input []int, outputs int, ids ...int) (nn.Spec, error) {
	a, ok := architectures[name]
	if !ok {
		return nn.Spec{}, fmt.Errorf("architecture %w", &nearest.Unknown{Word: name, Known: Architectures()})
	}
	if input == nil {
		input = a.input
	}
	if outputs == 0 {
		outputs = a.outputs
	}
	if outputs < 1 || outputs > nn.MaxWidth {
		return nn.Spec{}, fmt.Errorf("%s: the number of outputs is %d; expected 1 to 2^17", name, outputs)
	}
	if want := len(a.input); want > 1 && len(input) != want {
		return nn.Spec{}, fmt.Errorf("%s: the input has %d axes; expected %d, as in %v",
			name, len(input), want, a.input)
	}
	if ids == nil {
		ids = a.ids
	}
	if len(ids) != len(a.ids) {
		return nn.Spec{}, fmt.Errorf("%s: got sizes for %d embedding tables; expected %d",
			name, len(ids), len(a.ids))
	}
	b := &builder{nn.Spec{Input: slices.Clone(input)}, ids}
	a.build(b, outputs)
	if _, err := b.spec.Compile(); err != nil {
		return nn.Spec{}, fmt.Errorf("%s: model: %w", name, err)
	}
	return b.spec, nil
}

// builder builds a spec by appending layers.
type builder struct {
	spec nn.Spec
	ids  []int
}

func (b *builder) add(l nn.LayerSpec) { b.spec.Layers = append(b.spec.Layers, l) }

// nameLast names the most recently added layer, so that later layers can refer to it. It returns
// the name.
func (b *builder) nameLast(name string) string {
	b.spec.Layers[len(b.spec.Layers)-1].Name = name
	return name
}

func (b *builder) dense(units int, activation string) {
	b.add(nn.LayerSpec{Kind: "dense", Units: units, Activation: activation})
}

// flatten adds a flatten layer if the input has more than one axis.
func (b *builder) flatten() {
	if len(b.spec.Input) > 1 {
		b.add(nn.LayerSpec{Kind: "flatten"})
	}
}

// conv adds a convolution, group normalisation (which deep networks need) and optionally a ReLU.
func (b *builder) conv(filters, kernel, stride, groups, norms int, relu bool) {
	b.add(nn.LayerSpec{Kind: "conv", Filters: filters, Kernel: kernel, Stride: stride,
		Padding: kernel / 2, Groups: groups})
	b.add(nn.LayerSpec{Kind: "groupnorm", Groups: norms})
	if relu {
		b.add(nn.LayerSpec{Kind: "activation", Activation: "relu"})
	}
}

// addClassifier adds the output layer, which produces logits. It sets the loss to logistic for a
// single output and to softmax otherwise.
func (b *builder) addClassifier(outputs int) {
	b.dense(outputs, "")
	b.spec.Loss = "softmax"
	if outputs == 1 {
		b.spec.Loss = "logistic"
	}
}

func linear(b *builder, outputs int) {
	b.flatten()
	b.dense(outputs, "")
	b.spec.Loss = "squared"
}

func logisticRegression(b *builder, outputs int) {
	b.flatten()
	b.addClassifier(outputs)
}

// linearSVM builds a linear SVM with the squared hinge loss, which is differentiable at the margin
// (see `hinge` in package losses). For the standard hinge loss, write an architecture file with the
// same layer and set its loss to "hinge".
func linearSVM(b *builder, outputs int) {
	b.flatten()
	b.dense(outputs, "")
	b.spec.Loss = "squared-hinge"
}

// mcMahan2NN builds the perceptron with two hidden layers ("2NN") from McMahan et al. 2017, §3.
func mcMahan2NN(b *builder, outputs int) {
	b.flatten()
	b.dense(200, "relu")
	b.dense(200, "relu")
	b.addClassifier(outputs)
}

// mcMahanCNN builds the CNN from McMahan et al. 2017, §3.
func mcMahanCNN(b *builder, outputs int) {
	for _, filters := range []int{32, 64} {
		b.add(nn.LayerSpec{Kind: "conv", Filters: filters, Kernel: 5, Padding: 2, Activation: "relu"})
		b.add(nn.LayerSpec{Kind: "maxpool", Kernel: 2})
	}
	b.add(nn.LayerSpec{Kind: "flatten"})
	b.dense(512, "relu")
	b.addClassifier(outputs)
}

// Strided is the name of the convolutional architecture that accepts images of any size.
const Strided = "strided"

// stridedCNN downsamples an image with strided convolutions instead of pooling (Springenberg et al.
// 2015, The All Convolutional Net) until both sides are at most 7 pixels long. The number of
// parameters therefore depends little on the image size.
func stridedCNN(b *builder, outputs int) {
	const norms = 4
	side, stride := max(b.spec.Input[0], b.spec.Input[1]), 2
	if side >= 128 {
		stride = 4
	}
	first := 16
	// For very large images, use 8 filters in the first layer, because 16 would exceed the limit on
	// a layer's size.
	if b.spec.Input[0]*b.spec.Input[1] > 1<<19 {
		first = 8
	}
	b.conv(first, 5, stride, 1, norms, true)
	side = (side-1)/stride + 1
	for filters := 32; side > 7; filters, side = 64, (side+1)/2 {
		b.conv(filters, 3, 2, 1, norms, true)
	}
	b.add(nn.LayerSpec{Kind: "flatten"})
	b.addClassifier(outputs)
}

// mobileNet builds a network of depthwise-separable blocks (Howard et al. 2017, MobileNets, §3.1),
// with few enough channels to suit small images.
func mobileNet(b *builder, outputs int) {
	const norms = 4
	b.conv(16, 3, 1, 1, norms, true)
	from := 16
	for _, block := range [][2]int{{32, 1}, {64, 2}, {64, 1}, {128, 2}, {128, 1}} {
		b.conv(from, 3, block[1], from, norms, true)
		b.conv(block[0], 1, 1, 1, norms, true)
		from = block[0]
	}
	b.add(nn.LayerSpec{Kind: "globalpool"})
	b.addClassifier(outputs)
}

// shuffleNet builds a network of grouped 1×1 convolutions and channel shuffles (Zhang et al. 2018,
// ShuffleNet, §3.2).
func shuffleNet(b *builder, outputs int) {
	const groups = 3
	b.conv(24, 3, 1, 1, groups, true)
	channels := 24
	for stage, width := range []int{96, 192} {
		for unit := range 3 {
			b.shuffleUnit(fmt.Sprintf("unit%d%c", stage+1, 'a'+unit), channels, width, groups)
			channels = width
		}
	}
	b.add(nn.LayerSpec{Kind: "globalpool"})
	b.addClassifier(outputs)
}

// shuffleUnit adds a ShuffleNet bottleneck block with a shortcut connection. Its integer arguments
// are the numbers of input channels, output channels and groups. If the number of channels does not
// change, the shortcut is the identity. Otherwise the block halves the image size and adds
// channels, and the shortcut is an average pool.
func (b *builder) shuffleUnit(name string, from, to, groups int) {
	input, stride, made := b.nameLast(name+".in"), 1, to
	if from != to {
		stride, made = 2, to-from
	}
	b.conv(to/4, 1, 1, groups, groups, true)
	b.add(nn.LayerSpec{Kind: "shuffle", Groups: groups})
	b.conv(to/4, 3, stride, to/4, groups, false)
	b.conv(made, 1, 1, groups, groups, false)
	output := b.nameLast(name + ".out")
	if stride == 1 {
		b.add(nn.LayerSpec{Kind: "add", From: []string{input, output}})
	} else {
		b.add(nn.LayerSpec{Name: name + ".pool", Kind: "avgpool", Kernel: 2, From: []string{input}})
		b.add(nn.LayerSpec{Kind: "concat", From: []string{name + ".pool", output}})
	}
	b.add(nn.LayerSpec{Kind: "activation", Activation: "relu"})
}
