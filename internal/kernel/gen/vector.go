package main

import (
	"strings"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// walk tracks the current position while a kernel iterates over several slices of equal length, one
// vector at a time.
type walk struct {
	*generator
	pointers map[string]reg.GPVirtual
	sizes    map[string]int // element size in bytes, by slice name; the default is 4
	offset   int            // index of the current vector's first element
}

// at returns the address of the current vector in the named slice.
func (w *walk) at(slice string) operand.Mem {
	return operand.Mem{Base: w.pointers[slice], Disp: w.offset * w.size(slice)}
}

func (w *walk) size(slice string) int {
	if s, ok := w.sizes[slice]; ok {
		return s
	}
	return 4
}

func (w *walk) get(slice string) reg.VecVirtual  { return w.load(w.at(slice)) }
func (w *walk) put(v reg.Register, slice string) { w.store(v, w.at(slice)) }

// along emits a loop over the named slices; the first slice determines the length. Each iteration
// of the main loop processes `unroll` vectors. A second loop processes the rest one vector at a
// time, with a lane mask because the last vector may be incomplete.
func (g *generator) along(
	slices string, sizes map[string]int, unroll int, step func(w *walk, u int),
) {
	names := strings.Fields(slices)
	w := &walk{generator: g, pointers: map[string]reg.GPVirtual{}, sizes: sizes}
	for _, s := range names {
		r := g.GP64()
		g.Load(g.Param(s).Base(), r)
		w.pointers[s] = r
	}
	n := g.GP64()
	g.Load(g.Param(names[0]).Len(), n)
	advance := func(elements int) {
		for _, s := range names {
			g.ADDQ(operand.I32(elements*w.size(s)), w.pointers[s])
		}
	}
	loop, rest, tail, done := g.label("loop"), g.label("rest"), g.label("tail"), g.label("done")
	g.SUBQ(operand.I32(int32(unroll*g.width)), n)
	g.JLT(operand.LabelRef(rest))
	g.Label(loop)
	for u := range unroll {
		w.offset = u * g.width
		step(w, u)
	}
	w.offset = 0
	advance(unroll * g.width)
	g.SUBQ(operand.I32(int32(unroll*g.width)), n)
	g.JGE(operand.LabelRef(loop))
	g.Label(rest)
	g.ADDQ(operand.I32(int32(unroll*g.width)), n)
	g.JLE(operand.LabelRef(done))
	g.Label(tail)
	g.setMask(n)
	step(w, 0)
	g.mask = nil
	advance(g.width)
	g.SUBQ(operand.I32(g.width), n)
	g.JGT(operand.LabelRef(tail))
	g.Label(done)
}

// each emits an element-wise kernel over float32 slices. The `prepare` callback loads the scalar
// arguments, and returns the function that emits the loop body.
func (g *generator) each(
	name, slices, scalars, doc string, unroll int, prepare func() func(w *walk),
) {
	signature := "func(" + strings.ReplaceAll(slices, " ", ", ") + " []float32"
	if scalars != "" {
		signature += ", " + scalars + " float32"
	}
	g.begin(name, signature+")", doc)
	step := prepare()
	g.along(slices, nil, unroll, func(w *walk, _ int) { step(w) })
	g.end()
}

func (g *generator) elementwise() {
	g.each("axpy", "dst x", "a", "computes dst += a·x.", 4, func() func(w *walk) {
		a := g.scalar("a")
		return func(w *walk) {
			v := w.get("dst")
			g.VFMADD231PS(w.get("x"), a, v)
			w.put(v, "dst")
		}
	})
	g.each("axpby", "dst x", "a, b", "computes dst = b·dst + a·x.", 4, func() func(w *walk) {
		a, b := g.scalar("a"), g.scalar("b")
		return func(w *walk) {
			v, t := w.get("dst"), g.vec()
			g.VMULPS(b, v, t)
			g.VFMADD231PS(w.get("x"), a, t)
			w.put(t, "dst")
		}
	})
	g.each("scale", "dst", "a", "computes dst *= a.", 4, func() func(w *walk) {
		a := g.scalar("a")
		return func(w *walk) {
			v := w.get("dst")
			g.VMULPS(a, v, v)
			w.put(v, "dst")
		}
	})
	g.each("add", "dst x y", "", "computes dst = x + y.", 4, func() func(w *walk) {
		return func(w *walk) {
			v := w.get("x")
			g.VADDPS(w.get("y"), v, v)
			w.put(v, "dst")
		}
	})
	g.each("multiply", "dst x y", "", "computes dst = x·y.", 4, func() func(w *walk) {
		return func(w *walk) {
			v := w.get("x")
			g.VMULPS(w.get("y"), v, v)
			w.put(v, "dst")
		}
	})
	g.each("multiplyTo", "dst x y", "", "computes dst += x·y.", 4, func() func(w *walk) {
		return func(w *walk) {
			v := w.get("dst")
			g.VFMADD231PS(w.get("x"), w.get("y"), v)
			w.put(v, "dst")
		}
	})
	g.each("relu", "dst x", "", "computes dst = max(x, 0).", 4, func() func(w *walk) {
		zero := g.zero()
		return func(w *walk) {
			v := w.get("x")
			// If either operand is NaN, VMAXPS returns the first operand. A NaN in v is therefore
			// preserved.
			g.VMAXPS(v, zero, v)
			w.put(v, "dst")
		}
	})
	g.gradients()
	g.steps()
}

// gradients emits the kernels that multiply a gradient by an activation's derivative.
func (g *generator) gradients() {
	g.each("reluGrad", "grad y", "", "zeroes grad where y <= 0.", 4, func() func(w *walk) {
		zero := g.zero()
		return func(w *walk) {
			v := w.get("grad")
			g.choose(lessEqual, zero, w.get("y"), zero, v, v)
			w.put(v, "grad")
		}
	})
	g.each("sigmoidGrad", "grad y", "", "computes grad *= y·(1-y).", 4, func() func(w *walk) {
		one := g.float32s(1)
		return func(w *walk) {
			y, t := w.get("y"), g.vec()
			g.VSUBPS(y, one, t)
			g.VMULPS(y, t, t)
			g.VMULPS(w.get("grad"), t, t)
			w.put(t, "grad")
		}
	})
	g.each("tanhGrad", "grad y", "", "computes grad *= 1-y².", 4, func() func(w *walk) {
		one := g.float32s(1)
		return func(w *walk) {
			y := w.get("y")
			g.VFNMADD213PS(one, y, y)
			g.VMULPS(w.get("grad"), y, y)
			w.put(y, "grad")
		}
	})
}

// steps emits the kernels for optimiser steps.
func (g *generator) steps() {
	g.each("momentum", "w v g", "keep, decay, fromV, fromG", "implements Momentum.", 2, func() func(w *walk) {
		keep, decay, fromV, fromG := g.scalar("keep"), g.scalar("decay"), g.scalar("fromV"),
			g.scalar("fromG")
		return func(w *walk) {
			x, v, d := w.get("w"), w.get("v"), w.get("g")
			g.VFMADD231PS(x, decay, d)
			g.VFMADD213PS(d, keep, v)
			w.put(v, "v")
			g.VFNMADD231PS(v, fromV, x)
			g.VFNMADD231PS(d, fromG, x)
			w.put(x, "w")
		}
	})
	scalars := "keepM, addM, keepV, addV, rate, root, epsilon, shrink"
	g.each("adaptive", "w m v g", scalars, "implements Adaptive.", 1, func() func(w *walk) {
		s := map[string]reg.VecVirtual{}
		for name := range strings.SplitSeq(scalars, ", ") {
			s[name] = g.scalar(name)
		}
		return func(w *walk) {
			m, v, d := w.get("m"), w.get("v"), w.get("g")
			g.VMULPS(s["keepM"], m, m)
			g.VFMADD231PS(d, s["addM"], m)
			w.put(m, "m")
			g.VMULPS(d, d, d)
			g.VMULPS(s["keepV"], v, v)
			g.VFMADD231PS(d, s["addV"], v)
			w.put(v, "v")
			g.VSQRTPS(v, d)
			g.VFMADD213PS(s["epsilon"], s["root"], d)
			g.VMULPS(s["rate"], m, m)
			g.VDIVPS(d, m, m)
			x := w.get("w")
			g.VFMSUB132PS(s["shrink"], m, x)
			w.put(x, "w")
		}
	})
}

// reductions emits kernels that reduce slices to one number.
func (g *generator) reductions() {
	const lanes = 4 // number of independent partial sums
	plus := func(x, y, dst reg.Register) { g.VADDPS(x, y, dst) }
	sum := func(acc []reg.VecVirtual) {
		g.VADDPS(acc[1], acc[0], acc[0])
		g.VADDPS(acc[3], acc[2], acc[2])
		g.VADDPS(acc[2], acc[0], acc[0])
		g.returnWord(g.fold(acc[0], plus))
	}
	start := func() (acc []reg.VecVirtual) {
		for range lanes {
			acc = append(acc, g.zero())
		}
		return acc
	}
	g.begin("dot", "func(x, y []float32) float32", "returns Σ x·y.")
	acc := start()
	g.along("x y", nil, lanes, func(w *walk, u int) { g.VFMADD231PS(w.get("x"), w.get("y"), acc[u]) })
	sum(acc)

	g.begin("sum", "func(x []float32) float32", "returns Σ x.")
	acc = start()
	g.along("x", nil, lanes, func(w *walk, u int) { g.VADDPS(w.get("x"), acc[u], acc[u]) })
	sum(acc)

	// The maxAbs kernel compares absolute values as integers. Their bit patterns are in the same
	// order as the floats, and a NaN compares as larger than any number.
	g.begin("maxAbs", "func(x []float32) float32", "returns the largest absolute value.")
	acc = start()
	magnitude := g.words(1<<31 - 1)
	larger := func(x, y, dst reg.Register) { g.VPMAXSD(x, y, dst) }
	g.along("x", nil, lanes, func(w *walk, u int) {
		v := w.get("x")
		g.and(v, magnitude, v)
		larger(v, acc[u], acc[u])
	})
	for _, v := range acc[1:] {
		larger(v, acc[0], acc[0])
	}
	g.returnWord(g.fold(acc[0], larger))
	g.max()
}

// max emits the kernel that finds the largest element, or NaN if any element is NaN. VMAXPS can
// lose a NaN, so a second accumulator records it. When a lane reads a NaN, all bits of that lane
// are set in the second accumulator. That bit pattern is itself a NaN.
func (g *generator) max() {
	g.begin("max", "func(x []float32) float32", "returns the largest element.")
	lowest, nans := g.words(0xff800000), g.zero()
	top := g.vec()
	g.VMOVUPS(lowest, top)
	g.along("x", nil, 2, func(w *walk, _ int) {
		v, ones := w.get("x"), g.vec()
		w.orElse(v, lowest)
		g.VMAXPS(v, top, top)
		if g.wide() {
			k := g.K()
			g.VCMPPS(operand.U8(unordered), v, v, k)
			g.VPTERNLOGD(operand.U8(255), ones, ones, k, nans)
		} else {
			g.VCMPPS(operand.U8(unordered), v, v, ones)
			g.or(ones, nans, nans)
		}
	})
	g.fold(nans, func(x, y, dst reg.Register) { g.VPOR(x, y, dst) })
	g.fold(top, func(x, y, dst reg.Register) { g.VMAXPS(x, y, dst) })
	// If any element was NaN, this sets all bits of the result, which makes it a NaN too.
	g.VPOR(nans.AsX(), top.AsX(), top.AsX())
	g.returnWord(top)
}
