package main

import (
	"fmt"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// panelRow is the size in bytes of one row of an int8 weight panel: four inputs for each of 16
// outputs.
const panelRow = 64

// productsInt8 emits the kernels that multiply int8 rows by weight panels. The two instruction sets
// share no code here, because only AVX-512 has a byte dot-product instruction.
func (g *generator) productsInt8() {
	if g.wide() {
		g.tilesVNNI()
		return
	}
	g.signsOfBytes()
	fmt.Fprint(&g.tables,
		"\n// stripesInt8AVX2 is indexed by form, by number of rows - 1, and by width (one masked "+
			"vector,\n// one vector, two vectors).\nvar stripesInt8AVX2 = [3][4][3]func(stripesCall){\n")
	for _, form := range []string{"Signed", "Unsigned", "Narrow"} {
		fmt.Fprintf(&g.tables, "\tform%s: {\n", form)
		for rows := 1; rows <= 4; rows++ {
			for i, t := range []tile{{vectors: 1, masked: true}, {vectors: 1}, {vectors: 2}} {
				t.rows = rows
				fmt.Fprintf(&g.tables, "%s%s%s%s", []string{"\t\t{", ", ", ", "}[i], t.name(), form, g.name)
				(&stripes{generator: g, tile: t, form: form}).emit()
			}
			fmt.Fprint(&g.tables, "},\n")
		}
		fmt.Fprint(&g.tables, "\t},\n")
	}
	fmt.Fprint(&g.tables, "}\n")
}

// signsOfBytes emits two kernels. `signs8` detects negative bytes, and `flipSigns` adds 128 to each
// byte. Both process only whole SIMD vectors and ignore any remaining bytes.
func (g *generator) signsOfBytes() {
	each := func(step func(at operand.Mem)) {
		at, n, loop, test := g.GP64(), g.GP64(), g.label("loop"), g.label("test")
		g.Load(g.Param("x").Base(), at)
		g.Load(g.Param("x").Len(), n)
		g.JMP(operand.LabelRef(test))
		g.Label(loop)
		step(operand.Mem{Base: at})
		g.ADDQ(operand.I32(g.bytes()), at)
		g.Label(test)
		g.SUBQ(operand.I32(g.bytes()), n)
		g.JGE(operand.LabelRef(loop))
	}
	g.begin("signs8", "func(x []int8) int", "returns 0 if no byte is negative.")
	all, signs := g.zero(), g.GP64()
	each(func(at operand.Mem) { g.VPOR(at, all, all) })
	g.VPMOVMSKB(all, signs.As32())
	g.Store(signs, g.ReturnIndex(0))
	g.end()

	g.begin("flipSigns", "func(x []int8)", "adds 128 to each byte.")
	flip, v := g.words(0x80808080), g.vec()
	each(func(at operand.Mem) {
		g.VPXOR(at, flip, v)
		g.VMOVDQU(v, at)
	})
	g.end()
}

// stripes is the generator of one AVX2 kernel for int8 matrix products. The kernel processes the
// input in groups of up to four rows, called stripes. AVX2 adds the products of bytes in 16 bits,
// so the sums can saturate. `form` selects one of three ways to avoid this (Signed, Unsigned or
// Narrow); see int8_amd64.go in package kernel.
type stripes struct {
	*generator
	tile
	form    string
	a       rowsAt
	weights reg.GPVirtual
	ones    operand.Op // a vector of 16-bit ones
	acc     [][]reg.VecVirtual
}

// stripesCall is the Go source of the struct type that holds the arguments of an AVX2 int8 kernel.
// It must match the type stripesCall in package kernel.
const stripesCall = "struct{dst *int32; dstStride int; a *int8; aStride int; weights *int32; " +
	"stripes, columns, next, ahead int; rowScales, scales, bias *float32; low, high float32}"

func (s *stripes) field(name string) operand.Mem {
	b, err := s.Param("c").Field(name).Resolve()
	if err != nil {
		panic(err)
	}
	return b.Addr
}

func (s *stripes) get(name string) reg.GPVirtual {
	r := s.GP64()
	s.MOVQ(s.field(name), r)
	return r
}

func (s *stripes) emit() {
	s.begin(s.tile.name()+s.form, "func(c "+stripesCall+")",
		fmt.Sprintf("computes a series of tiles, each of %d rows by %d vectors.", s.rows, s.vectors))
	const ones = 0x00010001
	s.ones = s.dataWords(ones)
	if s.form != "Narrow" || s.rows*s.vectors < 8 {
		s.ones = s.words(ones)
	}
	fetch, ahead, first := s.get("weights"), s.get("ahead"), s.get("a")
	s.ADDQ(s.field("next"), fetch)
	s.a = s.rowsAt(s.GP64(), s.get("aStride"), s.rows)
	dst := s.rowsAt(s.get("dst"), s.get("dstStride"), s.rows)
	stripe := s.label("stripe")
	s.Label(stripe)
	s.MOVQ(first, s.a.base)
	s.start()
	s.sum(fetch, ahead)
	s.finish(dst)
	// Advance the input and output pointers by four rows. This is safe even in kernels that handle
	// fewer than four rows, because their loop runs only once.
	s.LEAQ(operand.Mem{Base: first, Index: s.a.stride, Scale: 4}, first)
	s.LEAQ(operand.Mem{Base: dst.base, Index: dst.stride, Scale: 4}, dst.base)
	s.DECQ(s.field("stripes"))
	s.JNZ(operand.LabelRef(stripe))
	s.end()
}

// start initialises the accumulators.
func (s *stripes) start() {
	s.weights, s.acc = s.get("weights"), make([][]reg.VecVirtual, s.rows)
	for i := range s.acc {
		for j := range s.vectors {
			if s.form == "Narrow" {
				s.acc[i] = append(s.acc[i], s.load(s.weight(-1, j)))
			} else {
				s.acc[i] = append(s.acc[i], s.zero())
			}
		}
	}
}

// weight returns the address of SIMD vector j in one row of the packed weights. Each row holds the
// weights for four inputs. `step` is the row's offset from the current row. At the start of a
// panel, an offset of -1 selects the panel's correction terms (see PackInt8 in package kernel).
func (s *stripes) weight(step, j int) operand.Mem {
	return operand.Mem{Base: s.weights, Disp: (1+step)*panelRow + j*s.bytes()}
}

// sum emits the loop that adds the products of all inputs and weights to the accumulators. It
// handles eight inputs per iteration, and then the last four if any remain.
func (s *stripes) sum(fetch, ahead reg.GPVirtual) {
	left := s.copyOf(s.a.stride)
	loop, rest, done := s.label("loop"), s.label("rest"), s.label("done")
	s.SUBQ(operand.Imm(8), left)
	s.JLT(operand.LabelRef(rest))
	s.Label(loop)
	s.PREFETCHT0(operand.Mem{Base: fetch})
	if s.form == "Narrow" {
		s.twoSteps()
	} else {
		s.step(0)
		s.step(1)
	}
	s.ADDQ(ahead, fetch)
	s.ADDQ(operand.Imm(8), s.a.base)
	s.ADDQ(operand.I32(2*panelRow), s.weights)
	s.SUBQ(operand.Imm(8), left)
	s.JGE(operand.LabelRef(loop))
	s.Label(rest)
	s.CMPQ(left, operand.I8(-4))
	s.JNE(operand.LabelRef(done))
	s.step(0)
	s.Label(done)
}

func (s *stripes) loadWeights(step int) (w []reg.VecVirtual) {
	for j := range s.vectors {
		w = append(w, s.load(s.weight(step, j)))
	}
	return w
}

func (s *stripes) inputs(step, row int) reg.VecVirtual {
	x := s.vec()
	s.VPBROADCASTD(s.a.row(row).Offset(4*step), x)
	return x
}

// step emits code that multiplies four inputs of each row by their weights, and adds the products
// to the accumulators.
func (s *stripes) step(step int) {
	weights := s.loadWeights(step)
	for i := range s.rows {
		x, magnitudes := s.inputs(step, i), s.vec()
		if s.form == "Signed" {
			s.VPABSB(x, magnitudes)
		}
		for j, w := range weights {
			pairs := s.vec()
			if s.form == "Signed" {
				s.VPSIGNB(x, w, pairs)
				s.VPMADDUBSW(pairs, magnitudes, pairs)
			} else {
				s.VPMADDUBSW(w, x, pairs)
			}
			s.widen(pairs, s.acc[i][j])
		}
	}
}

// twoSteps emits code that multiplies eight inputs of each row by their weights, and adds the
// products to the accumulators. Each 16-bit partial sum holds four products instead of the usual
// two, which halves the number of conversions to 32 bits.
func (s *stripes) twoSteps() {
	first, second := s.loadWeights(0), s.loadWeights(1)
	for i := range s.rows {
		x, y := s.inputs(0, i), s.inputs(1, i)
		for j := range s.vectors {
			fours, pairs := s.vec(), s.vec()
			s.VPMADDUBSW(first[j], x, fours)
			s.VPMADDUBSW(second[j], y, pairs)
			s.VPADDW(pairs, fours, fours)
			s.widen(fours, s.acc[i][j])
		}
	}
}

// widen adds neighbouring 16-bit values in `sums` pairwise, and adds the 32-bit results to the
// accumulator.
func (s *stripes) widen(sums, acc reg.VecVirtual) {
	s.VPMADDWD(s.ones, sums, sums)
	s.VPADDD(sums, acc, acc)
}

// finish emits code that stores the accumulators in dst. If the kernel's caller passed quantisation
// scales, the code first converts the sums to float32, scales them, adds the bias and clamps them.
func (s *stripes) finish(dst rowsAt) {
	if s.masked {
		s.setMask(s.get("columns"))
	}
	rowScales, store := s.get("rowScales"), s.label("store")
	s.TESTQ(rowScales, rowScales)
	s.JEQ(operand.LabelRef(store))
	low, high, scales, bias := s.vec(), s.vec(), s.get("scales"), s.get("bias")
	s.VBROADCASTSS(s.field("low"), low)
	s.VBROADCASTSS(s.field("high"), high)
	for j := range s.vectors {
		own := s.load(operand.Mem{Base: scales, Disp: j * s.bytes()})
		shift := s.load(operand.Mem{Base: bias, Disp: j * s.bytes()})
		for i := range s.rows {
			v, scale := s.acc[i][j], s.vec()
			s.VBROADCASTSS(operand.Mem{Base: rowScales, Disp: 4 * i}, scale)
			s.VMULPS(own, scale, scale)
			s.VCVTDQ2PS(v, v)
			s.VFMADD213PS(shift, scale, v)
			s.clamp(v, low, high)
		}
	}
	s.ADDQ(operand.Imm(uint64(4*s.rows)), s.field("rowScales"))
	s.Label(store)
	for i := range s.acc {
		for j, v := range s.acc[i] {
			s.store(v, dst.row(i).Offset(j*s.bytes()))
		}
	}
	s.mask = nil
}
