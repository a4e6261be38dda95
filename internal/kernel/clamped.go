package kernel

// This file implements the piecewise-linear activations of mobile networks (Howard et al. 2019,
// "Searching for MobileNetV3", §5.2). Their gradients have no assembly implementation.

// relu6Go sets dst to x clamped to [0, 6].
func relu6Go(dst, x []float32) {
	for i, v := range x[:len(dst)] {
		dst[i] = min(max(v, 0), 6)
	}
}

func hardSigmoidOf(x float32) float32 { return min(max(float32(x*(1.0/6))+.5, 0), 1) }

func hardSigmoidGo(dst, x []float32) {
	for i, v := range x[:len(dst)] {
		dst[i] = hardSigmoidOf(v)
	}
}

// clampGrad multiplies grad by slope where 0 < y < top, and sets it to 0 elsewhere.
func clampGrad(grad, y []float32, top, slope float32) {
	for i, v := range y[:len(grad)] {
		if v > 0 && v < top {
			grad[i] *= slope
		} else {
			grad[i] = 0
		}
	}
}

// HardSwish computes dst = x·HardSigmoid(x); dst may alias x. It is not an Activation, because its
// derivative cannot be computed from its output.
func HardSwish(dst, x []float32) {
	for lo, hi := range blocks(len(dst)) {
		active.hardSwish(dst[lo:hi], x[lo:hi])
	}
}

func hardSwishGo(dst, x []float32) {
	for i, v := range x[:len(dst)] {
		dst[i] = v * hardSigmoidOf(v)
	}
}

// HardSwishGrad multiplies grad by the derivative of HardSwish at x.
func HardSwishGrad(grad, x []float32) {
	for i, v := range x[:len(grad)] {
		if v <= -3 {
			grad[i] = 0
		} else if v < 3 {
			grad[i] *= float32(v*(1.0/3)) + .5
		}
	}
}
