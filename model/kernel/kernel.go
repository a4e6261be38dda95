// Package kernel holds the numeric loops of training and prediction: products of small row-major
// float32 matrices, elementwise functions, optimiser steps, and conversions to integers.
//
//	kernel.NN(out, x, w, batch, outputs, inputs, kernel.Epilogue{Bias: bias, Activation: kernel.ReLU}) // forward
//	kernel.NT(dx, dout, w, batch, inputs, outputs, 0, scratch)                                         // to the input
//	kernel.TN(w, x, dout, inputs, outputs, batch, -rate, 1)                                            // w -= rate·xᵀ·dout
//
// Products is their general form, also for windows of images; MaxPool, Depthwise, Winograd and
// Move work on images. Int8Layer, GELU, Normalise and SoftmaxRows make a transformer.
//
// Most kernels exist four times: in AVX-512, AVX2 and NEON assembly, which gen generates, and in
// plain Go, which runs on other processors and is the reference for tests. NEON needs only ARMv8.0,
// as in a Cortex-A53. One path is chosen when the process starts: the fastest that the processor
// supports, or the one named by CHOIR_KERNEL.
//
// Kernels neither allocate nor start goroutines: programs run one training on each core. Callers
// own all slices, and only the destination is written. A destination must not overlap a source
// unless it is the same slice and the function works element by element. NaN and infinities follow
// IEEE 754. Slices that are too short are a bug of the caller and cause a panic.
//
// # Reproducibility
//
// A path gives the same bits for the same call on every processor. Different paths differ in the
// last bits of float32 results: their vectors have different widths, so sums have a different
// order, and only assembly fuses multiplication and addition (in plain Go an explicit conversion
// prevents it). Even on one path the bits of a row may depend on the number of rows in the product.
// The logarithm that Softmax returns comes from package math, whose last bits depend on the
// processor; it is used for losses, never for gradients. Integer results are the same everywhere:
// conversions to and from fixed point, int8 products, sorted columns, dot products and scaled sums.
// So are those of AddScaledDouble, which rounds after each step.
//
// The federation does not depend on equal floats. Nodes with different processors differ in last
// bits, just as they train on different rows. What must agree on every machine is the sum of
// updates, and updates are rounded to integers on a public grid before they are summed, verified or
// hashed.
package kernel

import (
	"fmt"
	"iter"
	"os"
	"strings"
)

// path is one implementation of all kernels. The exported functions make sure that all slices of a
// call have matching lengths, of at most block.
type path struct {
	name  string
	width int // number of float32s in a vector

	product   func(p product)
	transpose func(dst []float32, dstStride int, src []float32, srcStride, rows, cols int)
	strips    []strip  // of sparse products, the widest first; may be empty
	tilesNT   []tileNT // by rows, from 1; may be empty

	axpby      func(dst, x []float32, a, b float32)
	axpy       func(dst, x []float32, a float32)
	scale      func(dst []float32, a float32)
	add        func(dst, x, y []float32)
	multiply   func(dst, x, y []float32)
	multiplyTo func(dst, x, y []float32) // dst += x·y

	shift  func(dst []float32, a float32)               // dst += a
	affine func(dst, weight, bias []float32, a float32) // dst = a·dst·weight + bias

	dot    func(x, y []float32) float32
	sum    func(x []float32) float32
	maxAbs func(x []float32) float32
	max    func(x []float32) float32

	move      func(dst, src Grid, rows, cols, n int, add bool)
	maxPool   func(dst, src []float32, p Pool)
	routePool func(dst, grad, src, top []float32, p Pool, add bool)

	// If these are nil, the path's other kernels do their work.
	depthwise   func(dst, src, weights, bias []float32, t Taps, low, high float32)
	winograd    func(dst, src Grid, rows, outputs, n int)
	softmaxRows func(x []float32, width int)
	lstmGrad    func(in, out, forget, candidate, tanhC, lastC, dh, dc []float32)
	// a product with one whole panel, of at least panelRows rows; next is the panel that follows
	panel func(p product, next []float32)

	relu6, hardSigmoid, hardSwish func(dst, x []float32)

	relu        func(dst, x []float32)
	expSum      func(dst, x []float32, shift float32) float32 // dst = exp(x - shift), and its sum
	sigmoid     func(dst, x []float32)
	tanh        func(dst, x []float32)
	gelu        func(dst, x []float32)
	reluGrad    func(grad, y []float32)
	sigmoidGrad func(grad, y []float32)
	tanhGrad    func(grad, y []float32)

	momentum func(w, v, g []float32, keep, decay, fromV, fromG float32)
	adaptive func(w, m, v, g []float32, s AdaptiveStep)

	toFixed         func(q []int32, x []float32, inverse, limit float64) int
	toFixedRandomly func(q []int32, x []float32, random []uint32, inverse, limit float64) int
	fromFixed       func(dst []float32, q []int32, step float64)
	quantise        func(q []int8, x []float32, inverse float32)
	axpyInt8        func(dst []float32, q []int8, a float32)
	productInt8     func(p int8Product)
	rescalesInt8    bool // whether productInt8 can rescale and clamp
	rescale         func(dst []float32, q []int32, scales, bias []float32, scale float32)

	exchange        func(tile, pairs []int32)
	addRows         func(sum *[Lanes]int64, tile []int32)
	addDots         func(dst []int64, x [][]int32, scratch []float64)
	addScaled       func(acc []int64, q []int32, w int32)
	addScaledDouble func(acc []float64, q []int32, w float64)
}

// active is the path of this process. Only tests change it.
var active, errPath = choosePath(os.Getenv("CHOIR_KERNEL"), available())

// choosePath returns the named path, or else the last and fastest. If the name is not available, it
// returns the fastest and an error.
func choosePath(name string, paths []*path) (*path, error) {
	fastest := paths[len(paths)-1]
	if name == "" {
		return fastest, nil
	}
	var names []string
	for _, p := range paths {
		if p.name == name {
			return p, nil
		}
		names = append(names, p.name)
	}
	return fastest, fmt.Errorf("CHOIR_KERNEL is %.20q, and this processor has %s", name,
		strings.Join(names, ", "))
}

// Path is the name of the path in use: go, avx2, avx512 or neon.
func Path() string { return active.name }

// Width is the number of float32s in a vector of the path in use: 1, 4, 8 or 16.
func Width() int { return active.width }

// Check returns an error if CHOIR_KERNEL names a path that this processor does not have. Programs
// should call it once at the start; without it they silently use the fastest path.
func Check() error { return errPath }

// block is the largest number of elements in one call. Assembly cannot be preempted, and a call of
// this size, 256 KB, takes a few microseconds.
const block = 1 << 16

// blocks divides n elements into ranges of at most block.
func blocks(n int) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		for lo := 0; lo < n; lo += block {
			if !yield(lo, min(lo+block, n)) {
				return
			}
		}
	}
}
