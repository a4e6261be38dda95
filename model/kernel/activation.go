package kernel

import "math"

// Activate is dst = act(x); dst may be x. Sigmoid is accurate to four units in the last place, Tanh
// to seven.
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

// asClamp divides an activation into a clamp, which kernels apply before they store a result, and
// what is left to do.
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

// ActivationGrad multiplies grad by the derivative of act, computed from y, the result of act.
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

// GELU is dst = x·Φ(x), with the standard normal distribution function Φ; dst may be x. The error
// is below 1e-6·max(1, |x|), and below 1e-5 for any negative x.
func GELU(dst, x []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.gelu(dst[lo:hi], x[lo:hi])
	}
}

// Exp is dst = e^x, accurate to two units in the last place. Results below the smallest normal
// float32 may be zero.
func Exp(dst, x []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.expSum(dst[lo:hi], x[lo:hi], 0)
	}
}

// Softmax is dst = e^x / Σ e^x over one row; dst may be x. It returns log Σ e^x. If x contains NaN
// or +Inf, all results are NaN.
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

// SoftmaxCrossEntropy replaces m rows of n logits by the gradient of scale·Σ cross entropy with
// respect to them, scale·(softmax − one-hot), and returns Σ cross entropy, unscaled. Targets are
// classes, whole numbers in [0, n).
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
