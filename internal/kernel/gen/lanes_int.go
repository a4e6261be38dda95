package main

// clampDouble is a fragment of a NEON loop body. It converts x to float64, multiplies it by
// `inverse` and clamps it to ±limit. It also counts the elements that were outside the limit,
// including NaN. A NaN is not clamped; the later conversion to an integer turns it into 0.
const clampDouble = `
	load x; fcvtl.2d x x; fmul.2d x x inverse
	facge.2d t limit x; mvn.16b t t; once t; sub.2d total total t
	fmin.2d x x limit; fneg.2d t limit; fmax.2d x x t
`

// integerLoops lists the kernels that read or write integers. They must be bit-identical to the
// pure Go versions, so they use no fused floating-point operations.
var integerLoops = []laneLoop{
	{name: "quantise", params: "q []int8, x []float32, inverse float32",
		body: `
		load x; fmul.4s x x inverse; fmax.4s x x #-127
		fcvtns.4s q x; sqxtn.4h q q; sqxtn.8b q q; store q`},
	{name: "rescale", params: "dst []float32, q []int32, scales []float32, bias []float32, " +
		"scale float32", body: `
		load q; load scales; load bias; scvtf.4s q q; fmul.4s scales scales scale
		fmul.4s q q scales; fadd.4s dst q bias; store dst`},
	{name: "axpyInt8", params: "dst []float32, q []int8, a float32", body: `
		load q; load dst; sxtl.8h q q; sxtl.4s q q; scvtf.4s q q
		fmul.4s q q a; fadd.4s dst dst q; store dst`},
	{name: "toFixed", params: "q []int32, x []float32, inverse float64, limit float64",
		double: true, total: counted, body: clampDouble + `
		fcvtns.2d q x; xtn.2s q q; store q`},
	{name: "toFixedRandomly",
		params: "q []int32, x []float32, random []uint32, inverse float64, limit float64",
		double: true, total: counted, body: clampDouble + `
		load random; uxtl.2d random random; ucvtf.2d#32 random random
		frintm.2d q x; fsub.2d x x q; fcmgt.2d t x random
		fcvtns.2d q q; sub.2d q q t; xtn.2s q q; store q`},
	{name: "fromFixed", params: "dst []float32, q []int32, step float64", double: true, body: `
		load q; sxtl.2d q q; scvtf.2d q q; fmul.2d q q step; fcvtn.2s dst q; store dst`},
	{name: "addScaled", params: "acc []int64, q []int32, w int32", double: true,
		body: `load q; load acc; smlal.2d acc q w; store acc`},
	{name: "addScaledDouble", params: "acc []float64, q []int32, w float64", double: true, body: `
		load q; load acc; sxtl.2d q q; scvtf.2d q q; fmul.2d q q w; fadd.2d acc acc q; store acc`},
}

// rowInt8 emits the kernel for one row of an int8 matrix product. It computes 16 columns at a time,
// then 4, then 1. The kernel's "words" argument is the number of weight rows, and its "stride"
// argument is the distance between them in bytes.
func (a *neon) rowInt8() {
	a.function("rowInt8NEON", "(dst []int32, a *int8, weights *int32, stride, words int)")
	for i, name := range []string{"dst_base", "dst_len", "a", "weights", "stride", "words"} {
		a.op("MOVD %s, R%d", a.argument(name), i)
	}
	for _, columns := range []int{16, 4, 1} {
		a.whileLeft("R1", columns, func() { a.columnsInt8(columns) })
	}
	a.op("RET")
}

// columnsInt8 emits code that computes the given number of columns in one row of an int8 matrix
// product. ARMv8.0 has no dot-product instruction for bytes, so the code multiplies bytes into
// 16-bit products and adds them in pairs. This cannot overflow, because no weight is -128. The
// results are accumulated in two sums per column, which are added at the end.
func (a *neon) columnsInt8(columns int) {
	// Weights, inputs, products and sums each occupy a range of vector registers. These constants
	// are the first register of each range.
	const weights, inputs, products, sums = 0, 24, 8, 16
	vectors := (columns + 3) / 4
	for i := range 2 * vectors {
		a.lanewise("eor.16b", sums+i, sums+i, sums+i)
	}
	a.op("MOVD R2, R6")
	a.op("MOVD R3, R7")
	a.op("MOVD R5, R8")
	for _, steps := range []int{2, 1} {
		a.whileLeft("R8", steps, func() {
			for s := range steps {
				if columns == 1 {
					a.op("VLD1R.P (R7)(R4), [V%d.S4]", weights+4*s)
				} else {
					a.op("VLD1.P (R7)(R4), %s", laneList(weights+4*s, vectors))
				}
				a.op("VLD1R.P 4(R6), [V%d.S4]", inputs+s)
			}
			for s, op := range []string{"smull", "smlal"}[:steps] {
				for i := range vectors {
					a.lanewise(op+".8h", products+2*i, weights+4*s+i, inputs+s)
					a.lanewise(op+"2.8h", products+2*i+1, weights+4*s+i, inputs+s)
				}
			}
			for i := range 2 * vectors {
				a.lanewise("sadalp.4s", sums+i, products+i)
			}
		})
	}
	for i := range vectors {
		a.lanewise("addp.4s", i, sums+2*i, sums+2*i+1)
	}
	a.storeLanes("R0", 0, vectors, min(columns, 4)*4)
	a.op("ADD $%d, R3", 4*columns)
}
