package main

import (
	"fmt"
	"strings"
)

const (
	twoFloats   = "dst []float32, x []float32"
	threeFloats = twoFloats + ", y []float32"
	gradients   = "grad []float32, y []float32"
)

// floatLoops lists the element-wise functions, reductions and optimiser steps. FMAX and FMIN return
// NaN if either operand is NaN.
var floatLoops = []laneLoop{
	{name: "axpy", params: twoFloats + ", a float32",
		body: `load dst; load x; fmla.4s dst x a; store dst`},
	{name: "axpby", params: twoFloats + ", a float32, b float32",
		body: `load dst; load x; fmul.4s dst dst b; fmla.4s dst x a; store dst`},
	{name: "scale", params: "dst []float32, a float32",
		body: `load dst; fmul.4s dst dst a; store dst`},
	{name: "add", params: threeFloats, body: `load x; load y; fadd.4s dst x y; store dst`},
	{name: "multiply", params: threeFloats, body: `load x; load y; fmul.4s dst x y; store dst`},
	{name: "multiplyTo", params: threeFloats,
		body: `load dst; load x; load y; fmla.4s dst x y; store dst`},
	{name: "shift", params: "dst []float32, a float32",
		body: `load dst; fadd.4s dst dst a; store dst`},
	{name: "affine", params: "dst []float32, weight []float32, bias []float32, a float32", body: `
		load dst; load weight; load bias; fmul.4s dst dst a; fmul.4s dst dst weight
		fadd.4s dst dst bias; store dst`},

	{name: "dot", params: "x []float32, y []float32", total: summed,
		body: `load x; load y; once x; once y; fmla.4s total x y`},
	{name: "sum", params: "x []float32", total: summed,
		body: `load x; once x; fadd.4s total total x`},
	{name: "max", params: "x []float32", total: largest("#-Inf"),
		body: `load x; fmax.4s total total x`},
	{name: "maxAbs", params: "x []float32", total: largest(""),
		body: `load x; fabs.4s x x; fmax.4s total total x`},

	{name: "maximum", params: threeFloats, body: `load x; load y; fmax.4s dst x y; store dst`},
	{name: "routeMaximum", params: "dst []float32, left []float32, x []float32, top []float32",
		body: `
		load x; load top; load left; load dst; fcmeq.4s x x top
		fadd.4s top dst left; bit.16b dst top x; bic.16b left left x; store dst; store left`},

	{name: "relu", params: twoFloats, body: `load x; fmax.4s dst x #0; store dst`},
	{name: "reluGrad", params: gradients,
		body: `load y; load grad; fcmge.4s y #0 y; bic.16b grad grad y; store grad`},
	{name: "sigmoidGrad", params: gradients, body: `
		load y; load grad; fsub.4s t #1 y; fmul.4s t t y; fmul.4s grad grad t; store grad`},
	{name: "tanhGrad", params: gradients, body: `
		load y; load grad; fmul.4s y y y; fsub.4s y #1 y; fmul.4s grad grad y; store grad`},

	{name: "momentum", params: "w []float32, v []float32, g []float32, keep float32, " +
		"decay float32, fromV float32, fromG float32", body: `
		load w; load g; load v; fmla.4s g w decay; fmul.4s v v keep; fadd.4s v v g
		fmls.4s w v fromV; fmls.4s w g fromG; store v; store w`},
	{name: "adaptive", params: "w []float32, m []float32, v []float32, grad []float32, " +
		"keepM float32, addM float32, keepV float32, addV float32, rate float32, root float32, " +
		"epsilon float32, shrink float32", body: `
		load grad; load m; load v; load w; fmul.4s m m keepM; fmla.4s m grad addM
		fmul.4s grad grad grad; fmul.4s v v keepV; fmla.4s v grad addV; store m; store v
		fsqrt.4s v v; fmul.4s v v root; fadd.4s v v epsilon; fmul.4s m m rate; fdiv.4s m m v
		fmul.4s w w shrink; fsub.4s w w m; store w`},

	{name: "expSum", params: twoFloats + ", shift float32", copies: 2, total: summedDouble,
		body: `load x; fsub.4s x x shift` + laneExp + `store dst; once dst
		fcvtl.2d x dst; fcvtl2.2d n dst; fadd.2d x x n; fadd.2d total total x`},
	{name: "sigmoid", params: twoFloats, copies: 2,
		body: `load x; fneg.4s x x` + laneExp + `fadd.4s dst dst #1; fdiv.4s dst #1 dst; store dst`},
	{name: "tanh", params: twoFloats, copies: 2, body: `
		load x; fmin.4s x x #7.90531110763549805; fmax.4s x x #-7.90531110763549805
		fmul.4s square x x` + horner("dst", "square", tanhNumerator) +
		horner("q", "square", tanhDenominator) + `fdiv.4s dst dst q; fmul.4s dst dst x; store dst`},
	{name: "gelu", params: twoFloats, copies: 2, body: fmt.Sprintf(`
		load x; fmax.4s x x #-%[1]v; fmin.4s within x #%[1]v; fmul.4s square within within`, normalEnd) +
		horner("dst", "square", normalNumerator) + horner("q", "square", normalDenominator) + `
		fdiv.4s dst dst q; fmul.4s dst dst within; fadd.4s dst dst #0.5; fmul.4s dst dst x; store dst`},
}

// laneExp holds the steps for dst = e^x, using the same method as generator.exponential. It
// overwrites x. Constants must be written as float32 values, so the integer exponent bias 127 is
// written as 0x7fp-149, which has the same bit pattern.
var laneExp = `
	fmin.4s x x #100; fmax.4s x x #-110; fmul.4s n x #1.44269504088896341; frintn.4s n n
	fmls.4s x n #0.693359375; fmls.4s x n #-2.12194440e-4` + horner("p", "x", expPolynomial) + `
	fmul.4s dst x x; fmla.4s x dst p; fadd.4s dst x #1
	fcvtns.4s n n; sshr.4s#1 p n; sub.4s n n p
	add.4s p p #0x7fp-149; shl.4s#23 p p; fmul.4s dst dst p
	add.4s n n #0x7fp-149; shl.4s#23 n n; fmul.4s dst dst n
`

// horner returns the steps that evaluate a polynomial at x. The coefficients are ordered highest
// power first. The fused multiply-add instruction (FMLA) would not be faster: it overwrites its
// addend, so each coefficient would have to be copied first.
func horner(dst, x string, coefficients []float64) string {
	var steps strings.Builder
	from := fmt.Sprint("#", coefficients[0])
	for _, c := range coefficients[1:] {
		fmt.Fprintf(&steps, "\nfmul.4s %[1]s %s %s; fadd.4s %[1]s %[1]s #%[4]v\n", dst, from, x, c)
		from = dst
	}
	return steps.String()
}
