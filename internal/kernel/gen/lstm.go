package main

import "github.com/mmcloughlin/avo/reg"

// lstmGrad emits one kernel for the whole backward step of an LSTM cell. The kernel rounds exactly
// like the equivalent sequence of element-wise kernels. Its speed is limited by memory, so only an
// AVX2 version is generated, which processors with AVX-512 also use.
func (g *generator) lstmGrad() {
	if g.wide() {
		return
	}
	const slices = "in out forget candidate tanhC lastC dh dc"
	g.each("lstmGrad", slices, "", "implements LSTMGrad.", 1, func() func(w *walk) {
		one := g.float32s(1)
		times := func(x, y reg.VecVirtual) reg.VecVirtual {
			v := g.vec()
			g.VMULPS(x, y, v)
			return v
		}
		sigmoidSlope := func(y reg.VecVirtual) reg.VecVirtual {
			v := g.vec()
			g.VSUBPS(y, one, v)
			return times(y, v)
		}
		tanhSlope := func(y reg.VecVirtual) reg.VecVirtual {
			v := g.vec()
			g.VMOVAPS(one, v)
			g.VFNMADD231PS(y, y, v)
			return v
		}
		return func(w *walk) {
			out, tanhC, dh, dc := w.get("out"), w.get("tanhC"), w.get("dh"), w.get("dc")
			in, forget, candidate := w.get("in"), w.get("forget"), w.get("candidate")
			lastC := w.get("lastC")
			g.VADDPS(times(times(dh, out), tanhSlope(tanhC)), dc, dc)
			w.put(times(times(dh, tanhC), sigmoidSlope(out)), "out")
			w.put(times(times(dc, candidate), sigmoidSlope(in)), "in")
			w.put(times(times(dc, in), tanhSlope(candidate)), "candidate")
			w.put(times(times(dc, lastC), sigmoidSlope(forget)), "forget")
			w.put(times(dc, forget), "dc")
		}
	})
}
