package main

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// byVectors emits loops that process n float32 elements. For each number in `sizes`, it emits a
// loop in which `body` handles that many vectors per iteration. The remaining elements fill less
// than one vector, and are handled by a final copy of `body` that runs with a lane mask. Only this
// tail is masked, because masked stores are slow on AMD processors. `body` must advance its own
// pointers.
func (g *generator) byVectors(n reg.GPVirtual, sizes []int, body func(vectors int)) {
	for _, vectors := range sizes {
		loop, done := g.label("whole"), g.label("fewer")
		g.Label(loop)
		g.CMPQ(n, operand.I32(vectors*g.width))
		g.JLT(operand.LabelRef(done))
		body(vectors)
		g.SUBQ(operand.I32(vectors*g.width), n)
		g.JMP(operand.LabelRef(loop))
		g.Label(done)
	}
	done := g.label("done")
	g.TESTQ(n, n)
	g.JEQ(operand.LabelRef(done))
	g.setMask(n)
	body(1)
	g.mask = nil
	g.Label(done)
}

// times emits a loop that repeats `body`. `param` names the kernel argument that holds the number
// of iterations, which must be at least 1.
func (g *generator) times(param string, body func()) {
	left, loop := g.word(param), g.label(param)
	g.Label(loop)
	body()
	g.DECQ(left)
	g.JNZ(operand.LabelRef(loop))
}

func (g *generator) copyOf(r reg.Register) reg.GPVirtual {
	c := g.GP64()
	g.MOVQ(r, c)
	return c
}

// clamp limits v to [low, high]. The operand order is chosen so that NaN propagates.
func (g *generator) clamp(v, low, high reg.Register) {
	g.VMAXPS(v, low, v)
	g.VMINPS(v, high, v)
}

// depthwise emits the depthwise convolution of one row of windows. Each lane handles one channel.
func (g *generator) depthwise() {
	g.begin("depthwise", "func(dst, src, weights, bias *float32, "+
		"windows, channels, rows, columns, step, width, weightColumn int, low, high float32)",
		"implements Depthwise and clamps the result; step, width and weightColumn are in bytes.")
	low, high, pixel := g.scalar("low"), g.scalar("high"), g.word("channels")
	g.SHLQ(operand.U8(2), pixel)
	g.times("windows", func() {
		at := g.GP64() // byte offset of the current channels within a pixel
		g.XORQ(at, at)
		g.byVectors(g.word("channels"), []int{8, 4, 2, 1}, func(vectors int) {
			sums := g.taps(at, pixel, vectors)
			dst := g.pointer("dst", at)
			for j, v := range sums {
				g.clamp(v, low, high)
				g.store(v, operand.Mem{Base: dst, Disp: j * g.bytes()})
			}
			g.ADDQ(operand.I32(vectors*g.bytes()), at)
		})
		g.ADDQ(pixel, g.address("dst"))
		g.ADDQ(g.word("step"), g.address("src"))
	})
	g.end()
}

// pointer loads a pointer argument and adds an offset to it.
func (g *generator) pointer(param string, offset reg.Register) reg.GPVirtual {
	p := g.word(param)
	g.ADDQ(offset, p)
	return p
}

// taps emits the loops that compute the bias plus the sum of pixel·weight over one convolution
// window. The loops process several channels at once, filling the given number of SIMD vectors.
// taps returns the registers that hold the sums.
func (g *generator) taps(at, pixel reg.GPVirtual, vectors int) (sums []reg.VecVirtual) {
	vector := func(base reg.Register, j int) reg.VecVirtual {
		return g.load(operand.Mem{Base: base, Disp: j * g.bytes()})
	}
	bias := g.pointer("bias", at)
	for j := range vectors {
		sums = append(sums, vector(bias, j))
	}
	row, weightRow := g.pointer("src", at), g.pointer("weights", at)
	g.times("rows", func() {
		x, w := g.copyOf(row), g.copyOf(weightRow)
		g.times("columns", func() {
			for j, sum := range sums {
				g.VFMADD231PS(vector(x, j), vector(w, j), sum)
			}
			g.ADDQ(pixel, x)
			g.ADDQ(g.address("weightColumn"), w)
		})
		g.ADDQ(g.address("width"), row)
		g.ADDQ(pixel, weightRow)
	})
	return sums
}

// clamps emits ReLU6, HardSigmoid and HardSwish. They round exactly like the pure Go versions.
func (g *generator) clamps() {
	g.each("relu6", "dst x", "", "sets dst to x clamped to [0, 6].", 4, func() func(w *walk) {
		zero, six := g.zero(), g.float32s(6)
		return func(w *walk) {
			v := w.get("x")
			g.clamp(v, zero, six)
			w.put(v, "dst")
		}
	})
	for _, name := range []string{"hardSigmoid", "hardSwish"} {
		g.each(name, "dst x", "", "computes dst = "+name+"(x).", 4, func() func(w *walk) {
			zero, one, half, sixth := g.zero(), g.float32s(1), g.float32s(.5), g.float32s(1.0/6)
			return func(w *walk) {
				x, v := w.get("x"), g.vec()
				g.VMULPS(sixth, x, v)
				g.VADDPS(half, v, v)
				g.clamp(v, zero, one)
				if name == "hardSwish" {
					g.VMULPS(x, v, v)
				}
				w.put(v, "dst")
			}
		})
	}
}
