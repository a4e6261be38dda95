package importer

import (
	"errors"
	"slices"
	"strings"

	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnxfile"
)

var errNoImage = errors.New("the operator expects an image, but the schema does not define one; " +
	"add image to the schema")

var windowAttributes = attributes{"kernel_shape": intsAttr, "strides": intsAttr, "pads": intsAttr,
	"dilations": oneOf(onnxfile.KindInts, "1"),
	"auto_pad":  oneOf(onnxfile.KindString, "NOTSET", "VALID", "SAME_UPPER", "SAME_LOWER")}

// image returns the first input, which must have the shape batch × channels × height × width,
// transposed to channels-last order.
func (c *call) image() (value, error) {
	x, err := c.floatInput(0)
	if err != nil {
		return value{}, err
	}
	if len(x.shape) != 4 || x.shape[0] != 1 || x.batchAxis > 0 {
		return value{}, unsupported("convolution or pooling on a tensor of shape %v (expected an image)",
			x.shape)
	}
	return c.moveAxis(x, 1, 3)
}

// slidingWindow adds a convolution or pooling layer, and returns its output in channels-first
// order.
func (c *call) slidingWindow(
	x value, spec nn.LayerSpec, channels int, own ...[]float32,
) (value, error) {
	from, err := c.arrangePortably(x.layer, x.indices, x.shape[1:])
	if err != nil {
		return value{}, err
	}
	shape := []int{0, 0, channels}
	for i, length := range x.shape[1:3] {
		rest := length + 2*spec.Padding - spec.Kernel
		if rest < 0 {
			return value{}, unsupported("a kernel larger than the image size %v", x.shape[1:3])
		}
		if c.Int("ceil_mode", 0) == 1 && rest%spec.Stride != 0 {
			return value{}, unsupported("ceil_mode with a last window that extends past the edge of " +
				"the image")
		}
		shape[i] = rest/spec.Stride + 1
	}
	l := newLayer(spec, shape, from)
	l.tensors = own
	y, err := c.viewOf(l, append([]int{1}, shape...), x.batchAxis)
	if err != nil {
		return value{}, err
	}
	return c.moveAxis(y, 3, 1)
}

// window reads the kernel size, stride and padding of an operator on the channels-last image x.
func (c *call) window(x value, kernel []int64) (spec nn.LayerSpec, err error) {
	if spec.Kernel, err = uniformAttr("kernel_shape", kernel, 2, 0); err != nil {
		return spec, err
	}
	if spec.Stride, err = uniformAttr("strides", c.Ints("strides"), 2, 1); err != nil {
		return spec, err
	}
	if spec.Kernel < 1 || spec.Stride < 1 {
		return spec, malformed("the kernel size %d and the stride %d must be positive",
			spec.Kernel, spec.Stride)
	}
	pads := c.Ints("pads")
	switch mode := c.Text("auto_pad", "NOTSET"); {
	case mode != "NOTSET" && slices.ContainsFunc(pads, func(n int64) bool { return n != 0 }):
		return spec, malformed("both pads and auto_pad are set")
	case strings.HasPrefix(mode, "SAME"):
		pads = make([]int64, 4)
		for i, length := range x.shape[1:3] {
			total := (length-1)/spec.Stride*spec.Stride + spec.Kernel - length
			// `total` is the padding that this axis needs, and can be negative if the stride
			// exceeds the kernel size. If it is too far below zero, onnxruntime shifts the kernel
			// windows, and disagrees with other ONNX runtimes. Reject that case.
			if total < -2 || total < -1 && c.Op != "Conv" {
				return spec, unsupported("%s padding with a stride much larger than the kernel (ONNX "+
					"runtimes disagree on the result)", mode)
			}
			total = max(total, 0)
			pads[i], pads[i+2] = int64(total/2), int64(total-total/2)
		}
	}
	spec.Padding, err = uniformAttr("pads", pads, 4, 0)
	return spec, err
}

// uniformAttr checks that a list attribute has n equal entries, and returns their value. If the
// attribute is not set, it returns its last argument as the default.
func uniformAttr(attribute string, list []int64, n, absent int) (int, error) {
	if list == nil {
		return absent, nil
	}
	if len(list) != n || slices.Min(list) != slices.Max(list) || list[0] < 0 || list[0] > 1<<16 {
		return 0, unsupported("%s %v (expected the same value in every direction)", attribute,
			list[:min(len(list), maxRank)])
	}
	return int(list[0]), nil
}

func conv(c *call) (value, error) {
	x, err := c.image()
	if err != nil {
		return value{}, err
	}
	w, err := c.constantInput(1, 4)
	if err != nil {
		return value{}, err
	}
	filters, groups := w.shape[0], x.shape[3]/w.shape[1]
	kernel := []int64{int64(w.shape[2]), int64(w.shape[3])}
	if groups*w.shape[1] != x.shape[3] || int64(groups) != c.Int("group", 1) ||
		c.Has("kernel_shape") && !slices.Equal(c.Ints("kernel_shape"), kernel) {
		return value{}, malformed("weights of shape %v do not match the attributes or the %d input "+
			"channels", w.shape, x.shape[3])
	}
	spec, err := c.window(x, kernel)
	if err != nil {
		return value{}, err
	}
	bias, err := c.convBias(filters)
	if err != nil {
		return value{}, err
	}
	if w, err = c.transposed(w, 3, 2, 1, 0); err != nil { // choir stores filters column by column
		return value{}, err
	}
	if len(x.layer.shape) != 3 && size(x.shape[:3])*spec.Kernel*groups == 1 && spec.Padding == 0 {
		return c.convAfterGlobalPool(x, w, bias)
	}
	spec.Name, spec.Kind, spec.Filters = c.module(), "conv", filters
	if groups > 1 {
		spec.Groups = groups
	}
	return c.slidingWindow(x, spec, filters, w.floats, bias)
}

var errSharedBias = errors.New("the exporter gave this convolution the bias of another one, so " +
	"the graph differs from the PyTorch model (a bug in onnxscript 0.5.6); export the model with " +
	"optimize=False or dynamo=False")

// convBias returns a convolution's bias. It returns errSharedBias if the bias was corrupted by a
// bug in onnxscript.
//
// When onnxscript folds a BatchNorm into a convolution, it may name the bias after the
// convolution's input. If two convolutions share that input, one bias overwrites the other. An
// all-zero bias is still accepted: in an untrained model both biases are zero, so overwriting one
// changes nothing.
func (c *call) convBias(filters int) ([]float32, error) {
	if len(c.Inputs) == 3 && c.Inputs[2] == c.Inputs[0]+"_bias" {
		if zero, err := c.isZero(c.args[2]); zero || err != nil {
			return make([]float32, filters), err
		}
		if c.folded[c.Inputs[2]] || len(c.args[2].floats) != filters {
			return nil, errSharedBias
		}
		c.folded[c.Inputs[2]] = true
	}
	return c.constantVector(2, filters)
}

// convAfterGlobalPool imports a 1 × 1 convolution that follows global pooling as a dense layer,
// because choir's global pooling outputs a vector rather than an image.
func (c *call) convAfterGlobalPool(x, w value, bias []float32) (value, error) {
	w.shape = w.shape[2:]
	y, err := c.dense(x, w, bias)
	if err != nil {
		return value{}, err
	}
	return c.moveAxis(y, 3, 1)
}

func pool(c *call) (value, error) {
	x, err := c.image()
	if err != nil {
		return value{}, err
	}
	kernel := c.Ints("kernel_shape")
	if c.Op == "AveragePool" && c.Text("auto_pad", "NOTSET") == "NOTSET" &&
		slices.Equal(kernel, []int64{int64(x.shape[1]), int64(x.shape[2])}) &&
		!slices.ContainsFunc(c.Ints("pads"), func(n int64) bool { return n != 0 }) {
		return globalAveragePool(c)
	}
	spec, err := c.window(x, kernel)
	if err != nil {
		return value{}, err
	}
	spec.Kind = "maxpool"
	if c.Op == "AveragePool" {
		spec.Kind = "avgpool"
		if spec.Padding > 0 && c.Int("count_include_pad", 0) == 0 {
			return value{}, unsupported("padding without count_include_pad")
		}
	}
	return c.slidingWindow(x, spec, x.shape[3])
}

func globalAveragePool(c *call) (value, error) {
	rank := len(c.args[0].shape)
	if rank < 3 {
		return value{}, malformed("the input shape %v has fewer than three axes", c.args[0].shape)
	}
	f := &formula{builder: c.builder}
	y := f.mean(c.args[0], indexRange(rank)[2:])
	return y, f.err
}

// pooled averages x over axes with a global pooling layer. The axes must cover all positions of an
// image or sequence.
func (b *builder) pooled(x value, axes []int) (_ value, err error) {
	if slices.Contains(axes, x.batchAxis) {
		return value{}, errAcrossBatch
	}
	shape := slices.Clone(x.shape)
	for _, axis := range axes {
		shape[axis] = 1
	}
	if size(shape) == len(x.indices) {
		return x, nil
	}
	axis := slices.Index(shape, size(shape))
	if size(shape) == 1 {
		axis = slices.Index(x.shape, 1)
	}
	if axis < 0 {
		return value{}, unsupported("a mean that keeps more than one axis (only the channel axis " +
			"may remain)")
	}
	if x, err = b.channelsAt(x, axis); err != nil {
		return value{}, err
	}
	l := newLayer(nn.LayerSpec{Kind: "globalpool"}, []int{size(shape)}, x.layer)
	return b.viewOf(l, shape, x.batchAxis)
}
