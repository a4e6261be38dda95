package kernel

import "math"

// Activate computes dst = act(x); dst may alias x. Sigmoid is accurate to four units in the last
// place, and Tanh to seven.
func Activate(dst, x []float32, act Activation) {
	for lo, hi := range blocks(len(dst)) {
		d, x := dst[lo:hi], x[lo:hi]
		switch act {
		case ReLU:
			active.relu(d, x)
		case Sigmoid:
			active.sigmoid(d, x)
		case Tanh:
			active.tanh(d, x)
		case ReLU6:
			active.relu6(d, x)
		case HardSigmoid:
			active.hardSigmoid(d, x)
		default:
			copy(d, x)
		}
	}
}

// asClamp converts an activation to a clamp to [low, high] if possible, because kernels can clamp a
// result before they store it. `rest` is the activation that the caller must still apply. ReLU and
// ReLU6 can be converted, so `rest` is Identity for them. For any other activation, the bounds are
// infinite and `rest` is the activation itself.
func asClamp(act Activation) (low, high float32, rest Activation) {
	low, high = float32(math.Inf(-1)), float32(math.Inf(1))
	switch act {
	case ReLU:
		return 0, high, Identity
	case ReLU6:
		return 0, 6, Identity
	}
	return low, high, act
}

// ActivationGrad multiplies grad by the derivative of act, which it computes from the activation's
// output y.
func ActivationGrad(grad, y []float32, act Activation) {
	for lo, hi := range blocks(len(grad)) {
		g, y := grad[lo:hi], y[lo:hi]
		switch act {
		case ReLU:
			active.reluGrad(g, y)
		case Sigmoid:
			active.sigmoidGrad(g, y)
		case Tanh:
			active.tanhGrad(g, y)
		case ReLU6:
			clampGrad(g, y, 6, 1)
		case HardSigmoid:
			clampGrad(g, y, 1, 1.0/6)
		}
	}
}

// GELU computes dst = x·Φ(x), where Φ is the standard normal distribution function; dst may alias
// x. The error is below 1e-6·max(1, |x|), and below 1e-5 for any negative x.
func GELU(dst, x []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.gelu(dst[lo:hi], x[lo:hi])
	}
}

// Exp computes dst = e^x, accurate to two units in the last place. Results below the smallest
// normal float32 may be zero.
func Exp(dst, x []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.expSum(dst[lo:hi], x[lo:hi], 0)
	}
}

// Softmax computes dst = e^x / Σ e^x over one row; dst may alias x. It returns log Σ e^x. If x
// contains NaN or +Inf, all results are NaN.
func Softmax(dst, x []float32) (logSum float32) {
	if len(x) == 0 {
		return float32(math.Inf(-1))
	}
	top, sum := Max(x), 0.0
	for lo, hi := range blocks(len(x)) {
		sum += float64(active.expSum(dst[lo:hi], x[lo:hi], top))
	}
	Scale(dst[:len(x)], float32(1/sum))
	return top + float32(math.Log(sum))
}

// SoftmaxCrossEntropy returns the summed cross entropy of m rows of n logits. It overwrites the
// logits with their gradient multiplied by scale: scale·(softmax − one-hot). The returned loss is
// not scaled. Targets are class indices in [0, n).
func SoftmaxCrossEntropy(logits, targets []float32, m, n int, scale float32) (loss float64) {
	for i := range m {
		row, class := logits[i*n:][:n], int(targets[i])
		z := row[class]
		loss += float64(Softmax(row, row)) - float64(z)
		row[class]--
	}
	Scale(logits[:m*n], scale)
	return loss
}
