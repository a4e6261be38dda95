package main

import (
	"fmt"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// columns is the number of columns that the sorting network kernels sort at once. It equals Lanes
// in package kernel.
const columns = 64

// network emits the kernels of the sorting network. They work on a tile, which is an int32 matrix
// with 64 columns.
func (g *generator) network() {
	g.begin("exchange", "func(tile, pairs []int32)",
		"takes pairs of row indices and, in each column, puts the two rows' values in order.")
	tile, pairs, n := g.GP64(), g.GP64(), g.GP64()
	g.Load(g.Param("tile").Base(), tile)
	g.Load(g.Param("pairs").Base(), pairs)
	g.Load(g.Param("pairs").Len(), n)
	loop, done := g.label("loop"), g.label("done")
	g.SUBQ(operand.Imm(2), n)
	g.JLT(operand.LabelRef(done))
	g.Label(loop)
	a, b := g.GP64(), g.GP64()
	g.MOVLQSX(operand.Mem{Base: pairs}, a)
	g.MOVLQSX(operand.Mem{Base: pairs, Disp: 4}, b)
	g.SHLQ(operand.Imm(8), a) // convert the row index to a byte offset; a row has 256 bytes
	g.SHLQ(operand.Imm(8), b)
	for i := range columns / g.width {
		low, high := operand.Mem{Base: tile, Index: a, Scale: 1, Disp: i * g.bytes()},
			operand.Mem{Base: tile, Index: b, Scale: 1, Disp: i * g.bytes()}
		x, y, least := g.load(low), g.load(high), g.vec()
		g.VPMINSD(x, y, least)
		g.VPMAXSD(x, y, y)
		g.store(least, low)
		g.store(y, high)
	}
	g.ADDQ(operand.Imm(8), pairs)
	g.SUBQ(operand.Imm(2), n)
	g.JGE(operand.LabelRef(loop))
	g.Label(done)
	g.end()
	g.addRows()
}

// addRows emits the kernel that sums the rows of a tile. The kernel makes several passes over the
// tile, so that the sums of each pass fit in eight registers.
func (g *generator) addRows() {
	g.begin("addRows", "func(sum *[64]int64, tile []int32)", "adds up rows, column by column.")
	const sums = 8
	lanes := g.width / 2
	sum := g.word("sum")
	for first := 0; first < columns; first += sums * lanes {
		tile, n := g.GP64(), g.GP64()
		g.Load(g.Param("tile").Base(), tile)
		g.Load(g.Param("tile").Len(), n)
		var acc []reg.VecVirtual
		for i := range sums {
			acc = append(acc, g.load(operand.Mem{Base: sum, Disp: 8 * (first + i*lanes)}))
		}
		loop, done := g.label("loop"), g.label("done")
		g.SUBQ(operand.I32(columns), n)
		g.JLT(operand.LabelRef(done))
		g.Label(loop)
		for i, s := range acc {
			v := g.vec()
			g.VPMOVSXDQ(operand.Mem{Base: tile, Disp: 4 * (first + i*lanes)}, v)
			g.VPADDQ(v, s, s)
		}
		g.ADDQ(operand.I32(4*columns), tile)
		g.SUBQ(operand.I32(columns), n)
		g.JGE(operand.LabelRef(loop))
		g.Label(done)
		for i, s := range acc {
			g.store(s, operand.Mem{Base: sum, Disp: 8 * (first + i*lanes)})
		}
	}
	g.end()
}

// exact emits the kernels that multiply and sum 32-bit integers, using int64 or float64 arithmetic.
// These kernels process only full SIMD vectors; Go code handles any leftover elements.
func (g *generator) exact() {
	g.widen()
	g.dotTile()
	g.wideSum("addScaled", "acc []int64, q []int32, w int32", "computes acc += w·q.",
		func() func(v, acc reg.VecVirtual) {
			// Copy w to every SIMD lane. Although w is an int32, the float32 broadcast instruction
			// works, because it only copies bits.
			w := g.scalar("w")
			return func(v, acc reg.VecVirtual) {
				g.VPMULDQ(v, w, v)
				g.VPADDQ(v, acc, acc)
			}
		})
	g.wideSum("addScaledDouble", "acc []float64, q []int32, w float64",
		"computes acc += w·q, rounding after the product and after the sum.",
		func() func(v, acc reg.VecVirtual) {
			w := g.double("w")
			return func(v, acc reg.VecVirtual) {
				g.VMULPD(v, w, v)
				g.VADDPD(v, acc, acc)
			}
		})
}

// wideSum emits a kernel that adds the 32-bit elements of the slice `q` to the 64-bit elements of
// the slice `acc`.
func (g *generator) wideSum(name, params, doc string, prepare func() func(v, acc reg.VecVirtual)) {
	g.begin(name, "func("+params+")", doc)
	step := prepare()
	acc, q, n := g.GP64(), g.GP64(), g.GP64()
	g.Load(g.Param("acc").Base(), acc)
	g.Load(g.Param("q").Base(), q)
	g.Load(g.Param("acc").Len(), n)
	lanes := g.width / 2
	loop, rest, done := g.label("loop"), g.label("rest"), g.label("done")
	once := func(vectors int) {
		for u := range vectors {
			v, at := g.vec(), operand.Mem{Base: acc, Disp: 8 * u * lanes}
			from := operand.Mem{Base: q, Disp: 4 * u * lanes}
			if name == "addScaledDouble" {
				g.VCVTDQ2PD(from, v)
			} else {
				g.VPMOVSXDQ(from, v)
			}
			s := g.load(at)
			step(v, s)
			g.store(s, at)
		}
		g.ADDQ(operand.I32(8*vectors*lanes), acc)
		g.ADDQ(operand.I32(4*vectors*lanes), q)
		g.SUBQ(operand.I32(vectors*lanes), n)
	}
	const unroll = 4
	g.SUBQ(operand.I32(unroll*lanes), n)
	g.JLT(operand.LabelRef(rest))
	g.Label(loop)
	once(unroll)
	g.JGE(operand.LabelRef(loop))
	g.Label(rest)
	g.ADDQ(operand.I32(unroll*lanes), n)
	g.JEQ(operand.LabelRef(done))
	tail := g.label("tail")
	g.Label(tail)
	once(1)
	g.JGT(operand.LabelRef(tail))
	g.Label(done)
	g.end()
}

// widen emits the kernel that converts int32 to float64.
func (g *generator) widen() {
	g.begin("widen", "func(dst []float64, q []int32)", "computes dst = q.")
	dst, q, n := g.GP64(), g.GP64(), g.GP64()
	g.Load(g.Param("dst").Base(), dst)
	g.Load(g.Param("q").Base(), q)
	g.Load(g.Param("q").Len(), n)
	lanes := g.width / 2
	loop, done := g.label("loop"), g.label("done")
	g.SUBQ(operand.I32(lanes), n)
	g.JLT(operand.LabelRef(done))
	g.Label(loop)
	v := g.vec()
	g.VCVTDQ2PD(operand.Mem{Base: q}, v)
	g.store(v, operand.Mem{Base: dst})
	g.ADDQ(operand.I32(4*lanes), q)
	g.ADDQ(operand.I32(8*lanes), dst)
	g.SUBQ(operand.I32(lanes), n)
	g.JGE(operand.LabelRef(loop))
	g.Label(done)
	g.end()
}

// dotTile emits the kernel that computes the dot products of 2 rows (4 for AVX-512) with four other
// rows. The inputs are float64s that hold integers. The results are exact, with or without fused
// operations, as long as no lane's sum exceeds 2^53.
func (g *generator) dotTile() {
	rows := 2
	if g.wide() {
		rows = 4
	}
	fmt.Fprintf(&g.tables,
		"\n// dotRows%s is the number of rows of a that dotTile%s processes.\nconst dotRows%s = %d\n",
		g.name, g.name,
		g.name, rows)
	g.begin("dotTile", "func(dst *[16]int64, a, b *[4]*float64, n int)",
		fmt.Sprintf("writes the dot products of %d rows of a with 4 rows of b. The row length n must "+
			"be a multiple of the vector width.", rows))
	pointers := func(param string, count int) (rows []reg.GPVirtual) {
		table := g.word(param)
		for i := range count {
			r := g.GP64()
			g.MOVQ(operand.Mem{Base: table, Disp: 8 * i}, r)
			rows = append(rows, r)
		}
		return rows
	}
	a, b := pointers("a", rows), pointers("b", 4)
	n, at := g.word("n"), g.GP64()
	g.XORQ(at, at)
	var acc []reg.VecVirtual
	for range 4 * rows {
		acc = append(acc, g.zero())
	}
	loop := g.label("loop")
	g.Label(loop)
	var x []reg.VecVirtual
	for _, r := range a {
		x = append(x, g.load(operand.Mem{Base: r, Index: at, Scale: 8}))
	}
	for j, r := range b {
		y := g.load(operand.Mem{Base: r, Index: at, Scale: 8})
		for i := range a {
			g.VFMADD231PD(x[i], y, acc[4*i+j])
		}
	}
	g.ADDQ(operand.I32(g.width/2), at)
	g.CMPQ(at, n)
	g.JLT(operand.LabelRef(loop))
	dst := g.word("dst")
	for i, v := range acc {
		g.addLanes(v, operand.Mem{Base: dst, Disp: 8 * i})
	}
	g.end()
}

// addLanes stores in m the sum of v's lanes, which hold integer values. It converts them to int64
// first, because a floating-point sum might not be exact.
func (g *generator) addLanes(v reg.VecVirtual, m operand.Mem) {
	if g.wide() {
		g.VCVTPD2QQ(v, v)
		g.fold64(v)
		g.VMOVQ(v.AsX(), m)
		return
	}
	sum, lane := g.GP64(), g.GP64()
	high, x := g.YMM(), v.AsX()
	g.VEXTRACTF128(operand.U8(1), v, high.AsX())
	g.VCVTTSD2SIQ(x, sum)
	for i, part := range []reg.Register{x, high.AsX(), high.AsX()} {
		if i != 1 {
			g.VPERMILPD(operand.U8(1), part, part)
		}
		g.VCVTTSD2SIQ(part, lane)
		g.ADDQ(lane, sum)
	}
	g.MOVQ(sum, m)
}

// fold64 sums the 64-bit lanes of an AVX-512 vector into its first lane.
func (g *generator) fold64(v reg.VecVirtual) {
	t, x := g.ZMM(), v.AsX()
	g.VEXTRACTI64X4(operand.U8(1), v, t.AsY())
	g.VPADDQ(t.AsY(), v.AsY(), v.AsY())
	g.VEXTRACTI64X2(operand.U8(1), v.AsY(), t.AsX())
	g.VPADDQ(t.AsX(), x, x)
	g.VPSHUFD(operand.U8(0b01_00_11_10), x, t.AsX())
	g.VPADDQ(t.AsX(), x, x)
}
