package main

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// pools emits the forward and backward max-pooling kernels. Both kernels process one row of pooling
// windows, with one channel in each SIMD lane.
func (g *generator) pools() {
	const sizes = "columns, channels, kernel, step, width int"
	g.begin("maxPool", "func(dst, src *float32, "+sizes+")",
		"implements MaxPool; step and width are in bytes.")
	dst, top := g.word("dst"), g.vec()
	g.windows(g.word("src"), []reg.GPVirtual{dst},
		func(src operand.Mem) { g.loadTo(src, top) },
		func(src operand.Mem) {
			x, largest := g.load(src), g.vec()
			// VMAXPS returns its first operand if either is NaN, so a NaN in x is preserved.
			g.VMAXPS(x, top, largest)
			g.choose(unordered, top, top, top, largest, top)
		},
		func() { g.store(top, operand.Mem{Base: dst}) })

	g.begin("routePool", "func(dst, grad, src, top *float32, add int, "+sizes+")",
		"implements RoutePool; step and width are in bytes.")
	zero, left, largest := g.zero(), g.vec(), g.vec()
	further, grad, src, tops := g.word("dst"), g.word("grad"), g.word("src"), g.word("top")
	// Turn the dst pointer into an offset from src, so that any address in src can be converted to
	// the matching address in dst.
	g.SUBQ(src, further)
	g.windows(src, []reg.GPVirtual{grad, tops},
		func(operand.Mem) {
			g.loadTo(operand.Mem{Base: grad}, left)
			g.loadTo(operand.Mem{Base: tops}, largest)
		},
		func(src operand.Mem) {
			x, hit := g.load(src), g.vec()
			g.choose(equal, largest, x, left, zero, hit)
			g.xor(hit, left, left)
			src.Index, src.Scale = further, 1
			// Load the old value of dst only if the kernel must add to it. The load is slow,
			// because it has to wait for the previous masked store.
			only := g.label("only")
			g.CMPQ(g.address("add"), operand.I32(0))
			g.JEQ(operand.LabelRef(only))
			g.VADDPS(g.load(src), hit, hit)
			g.Label(only)
			g.store(hit, src)
		},
		func() {})
}

// windows emits the three nested loops of a pooling kernel. The outer loop runs over the channels,
// one vector at a time. The middle loop runs over a row of pooling windows, and the inner loop over
// the pixels of one window. Each output pointer (outs) advances by one pixel per window.
func (g *generator) windows(
	src reg.GPVirtual, outs []reg.GPVirtual, before, tap func(src operand.Mem), after func(),
) {
	pixel := g.word("channels")
	g.SHLQ(operand.U8(2), pixel)
	g.byVectors(g.word("channels"), []int{1}, func(int) {
		window := g.copyOf(src)
		g.times("columns", func() {
			before(operand.Mem{Base: window})
			row := g.copyOf(window)
			g.times("kernel", func() {
				at := g.copyOf(row)
				g.times("kernel", func() {
					tap(operand.Mem{Base: at})
					g.ADDQ(pixel, at)
				})
				g.ADDQ(g.address("width"), row)
			})
			after()
			for _, out := range outs {
				g.ADDQ(pixel, out)
			}
			g.ADDQ(g.address("step"), window)
		})
		back := g.word("columns")
		g.IMULQ(pixel, back)
		g.SUBQ(operand.I32(g.bytes()), back)
		for _, out := range outs {
			g.SUBQ(back, out)
		}
		g.ADDQ(operand.I32(g.bytes()), src)
	})
	g.end()
}
