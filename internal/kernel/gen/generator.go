package main

import (
	"fmt"
	"math"
	"strings"

	"github.com/mmcloughlin/avo/attr"
	"github.com/mmcloughlin/avo/build"
	"github.com/mmcloughlin/avo/ir"
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// generator emits kernels for one instruction set, AVX2 or AVX-512. A vector holds `width` float32
// values. The same code generates both instruction sets, except for masks and integer operations.
// Operands are in Go assembler order, with the destination last.
type generator struct {
	*build.Context
	name   string
	width  int
	tables strings.Builder // Go source to append after the function declarations
	consts map[string]operand.Mem
	// mask selects the vector lanes that loads and stores use; nil means all lanes. It is an opmask
	// register for AVX-512, and a vector whose sign bits select the lanes for AVX2.
	mask   reg.Register
	labels int
}

func newGenerator(name string, width int) *generator {
	g := &generator{Context: build.NewContext(), name: name, width: width,
		consts: map[string]operand.Mem{}}
	g.ConstraintExpr("amd64")
	return g
}

// wide reports whether the instruction set is AVX-512.
func (g *generator) wide() bool { return g.width == 16 }

// bytes returns the size of a vector in bytes.
func (g *generator) bytes() int { return 4 * g.width }

// begin starts an assembly function. It appends the name of the instruction set to the function's
// name.
func (g *generator) begin(name, signature, doc string) {
	g.Function(name + g.name)
	g.Attributes(attr.NOSPLIT)
	g.Pragma("noescape")
	g.SignatureExpr(signature)
	g.Doc(name + g.name + " " + doc)
}

// end emits the return from a function. It first clears the upper halves of the vector registers,
// because leaving them dirty would slow down the Go code that follows.
func (g *generator) end() {
	g.VZEROUPPER()
	g.RET()
}

// label returns a new label.
func (g *generator) label(name string) string {
	g.labels++
	return fmt.Sprintf("%s%d", name, g.labels)
}

func (g *generator) vec() reg.VecVirtual {
	if g.wide() {
		return g.ZMM()
	}
	return g.YMM()
}

func (g *generator) zero() reg.VecVirtual {
	v := g.vec()
	g.clear(v)
	return v
}

func (g *generator) clear(v reg.Register) {
	if g.wide() {
		g.VPXORD(v, v, v)
	} else {
		g.VXORPS(v, v, v)
	}
}

// word loads an integer or pointer argument.
func (g *generator) word(param string) reg.GPVirtual {
	r := g.GP64()
	g.Load(g.Param(param), r)
	return r
}

// address returns the address of an argument.
func (g *generator) address(param string) operand.Mem {
	b, err := g.Param(param).Resolve()
	if err != nil {
		panic(err)
	}
	return b.Addr
}

// scalar broadcasts a 32-bit argument to all lanes of a vector. The method `double` does the same
// for a float64 argument.
func (g *generator) scalar(param string) reg.VecVirtual {
	v := g.vec()
	g.VBROADCASTSS(g.address(param), v)
	return v
}

func (g *generator) double(param string) reg.VecVirtual {
	v := g.vec()
	g.VBROADCASTSD(g.address(param), v)
	return v
}

// constant returns the address of a static constant.
func (g *generator) constant(name string, c operand.Constant) operand.Mem {
	if _, ok := g.consts[name]; !ok {
		g.consts[name] = g.ConstData(name+g.name, c)
	}
	return g.consts[name]
}

// float32s broadcasts x to all lanes of a vector. The methods `float64s` and `words` do the same
// for a float64 and for a 32-bit pattern.
func (g *generator) float32s(x float64) reg.VecVirtual {
	return g.words(math.Float32bits(float32(x)))
}

func (g *generator) words(bits uint32) reg.VecVirtual {
	v := g.vec()
	g.VBROADCASTSS(g.constant(fmt.Sprintf("word%08x", bits), operand.U32(bits)), v)
	return v
}

func (g *generator) float64s(x float64) reg.VecVirtual {
	v := g.vec()
	bits := math.Float64bits(x)
	g.VBROADCASTSD(g.constant(fmt.Sprintf("long%016x", bits), operand.U64(bits)), v)
	return v
}

// data returns a memory operand that holds x in every lane, so that the constant needs no register.
func (g *generator) data(x float64) operand.Mem { return g.dataWords(math.Float32bits(float32(x))) }

// dataWords returns a memory operand that holds the given 32-bit pattern in every lane.
func (g *generator) dataWords(bits uint32) operand.Mem {
	name := fmt.Sprintf("data%08x", bits)
	if _, ok := g.consts[name]; !ok {
		m := g.StaticGlobal(name + g.name)
		g.DataAttributes(attr.RODATA | attr.NOPTR)
		for i := range g.width {
			g.AddDatum(4*i, operand.U32(bits))
		}
		g.consts[name] = m
	}
	return g.consts[name]
}

// setMask selects the first n lanes, or all lanes if n exceeds the vector width.
func (g *generator) setMask(n reg.Register) {
	if g.wide() {
		bits, lanes, k := g.GP64(), g.GP64(), g.K()
		g.MOVQ(operand.I32(16), lanes) // limit n to 16, because BZHIQ reads only n's low byte
		g.CMPQ(n, lanes)
		g.CMOVQLT(n, lanes)
		g.MOVQ(operand.I32(-1), bits)
		g.BZHIQ(lanes, bits, bits)
		g.KMOVW(bits.As32(), k)
		g.mask = k
		return
	}
	at, none, v := g.GP64(), g.GP64(), g.YMM()
	g.XORQ(none, none)
	g.MOVQ(operand.I32(8), at)
	g.SUBQ(n, at)
	g.CMOVQLT(none, at)
	table := g.GP64()
	g.LEAQ(g.signs(), table)
	g.VMOVUPS(operand.Mem{Base: table, Index: at, Scale: 4}, v)
	g.mask = v
}

// signs returns the address of the table from which AVX2 lane masks are loaded. The table has eight
// all-ones words followed by eight zero words. A load that starts at word 8-n yields a mask that
// selects the first n lanes.
func (g *generator) signs() operand.Mem {
	if m, ok := g.consts["signs"]; ok {
		return m
	}
	m := g.StaticGlobal("signs" + g.name)
	g.DataAttributes(attr.RODATA | attr.NOPTR)
	for i := range 16 {
		g.AddDatum(4*i, operand.U32(uint32(int32(i-8)>>31)))
	}
	g.consts["signs"] = m
	return m
}

// load emits a vector load into a new register. If a lane mask is set (g.mask), the unselected
// lanes become zero.
func (g *generator) load(m operand.Mem) reg.VecVirtual {
	v := g.vec()
	g.loadTo(m, v)
	return v
}

func (g *generator) loadTo(m operand.Mem, v reg.Register) {
	switch {
	case g.mask == nil:
		g.VMOVUPS(m, v)
	case g.wide():
		g.VMOVUPS_Z(m, g.mask, v)
	default:
		g.VMASKMOVPS(m, g.mask, v)
	}
}

// store emits a vector store. If a lane mask is set (g.mask), only the selected lanes are written.
func (g *generator) store(v reg.Register, m operand.Mem) {
	switch {
	case g.mask == nil:
		g.VMOVUPS(v, m)
	case g.wide():
		g.VMOVUPS(v, g.mask, m)
	default:
		g.VMASKMOVPS(v, g.mask, m)
	}
}

// orElse fills the lanes of v that the current lane mask does not select. It copies them from the
// vector `other`, and emits nothing if no mask is set.
func (g *generator) orElse(v, other reg.Register) {
	switch {
	case g.mask == nil:
	case g.wide():
		g.VBLENDMPS(v, other, g.mask, v)
	default:
		g.VBLENDVPS(g.mask, v, other, v)
	}
}

// choose compares x with y lane by lane, using the given VCMPPS predicate. Each lane of dst is
// copied from `yes` if the comparison is true, and from `no` otherwise.
func (g *generator) choose(predicate int, y, x operand.Op, yes, no, dst reg.Register) {
	if g.wide() {
		k := g.K()
		g.VCMPPS(operand.U8(predicate), y, x, k)
		g.VBLENDMPS(yes, no, k, dst)
		return
	}
	m := g.YMM()
	g.VCMPPS(operand.U8(predicate), y, x, m)
	g.VBLENDVPS(m, yes, no, dst)
}

// These constants select the comparison that the instructions VCMPPS and VCMPPD perform. For
// example, `less` tests x < y. The first three comparisons are false if an operand is NaN.
const (
	equal     = 0
	less      = 17
	lessEqual = 18
	unordered = 3 // either operand is NaN
	ordered   = 7
)

// and emits an instruction that computes the bitwise AND of two vectors.
func (g *generator) and(x operand.Op, y, dst reg.Register) {
	if g.wide() {
		g.VPANDD(x, y, dst)
	} else {
		g.VPAND(x, y, dst)
	}
}

func (g *generator) or(x operand.Op, y, dst reg.Register) {
	if g.wide() {
		g.VPORD(x, y, dst)
	} else {
		g.VPOR(x, y, dst)
	}
}

func (g *generator) xor(x operand.Op, y, dst reg.Register) {
	if g.wide() {
		g.VPXORD(x, y, dst)
	} else {
		g.VPXOR(x, y, dst)
	}
}

// round rounds float32 lanes with the given VROUNDPS mode. Mode 8 rounds to nearest, with ties to
// even.
func (g *generator) round(mode int, x, dst reg.Register) {
	if g.wide() {
		g.VRNDSCALEPS(operand.U8(mode), x, dst)
	} else {
		g.VROUNDPS(operand.U8(mode), x, dst)
	}
}

// fold reduces the lanes of v with op and leaves the result in the first lane. op must be
// commutative and associative.
func (g *generator) fold(v reg.VecVirtual, op func(x, y, dst reg.Register)) reg.VecVirtual {
	if g.wide() {
		high, low := g.ZMM(), v.AsY()
		g.VEXTRACTF64X4(operand.U8(1), v, high.AsY())
		op(high.AsY(), low, low)
	}
	t, x := g.YMM(), v.AsX()
	g.VEXTRACTF128(operand.U8(1), v.AsY(), t.AsX())
	op(t.AsX(), x, x)
	g.VPSHUFD(operand.U8(0b01_00_11_10), x, t.AsX())
	op(t.AsX(), x, x)
	g.VPSHUFD(operand.U8(0b10_11_00_01), x, t.AsX())
	op(t.AsX(), x, x)
	return v
}

// returnWord emits code that returns the first lane of v as the assembly function's result.
func (g *generator) returnWord(v reg.VecVirtual) {
	b, err := g.ReturnIndex(0).Resolve()
	if err != nil {
		panic(err)
	}
	g.VMOVSS(v.AsX(), b.Addr)
	g.end()
}

// raw emits an instruction that avo does not support. The instruction is assumed to read all
// operands and write the last one.
func (g *generator) raw(opcode string, ops ...operand.Op) {
	g.Instruction(&ir.Instruction{Opcode: opcode, Operands: ops, Inputs: ops,
		Outputs: ops[len(ops)-1:]})
}
