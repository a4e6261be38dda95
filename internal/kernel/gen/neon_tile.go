package main

import (
	"fmt"
	"math/bits"
	"strings"
)

// neonTile generates a matrix product tile of up to 4 rows by 16 columns. Each element is computed
// by a single chain of fused multiply-adds in order of k, so its value does not depend on the
// tile's shape.
//
// NEON has no masks. In a tile of 5 to 15 columns, the last vector ends at the last column and
// overlaps the previous vector; both compute the same values in the overlap. Narrower tiles load
// individual lanes. Registers are assigned as follows:
//
//	R0, R1      dst, dstStride      R8 to R11  position in each row of a   V0 to V3    a
//	R2, R3, R4  a, aRow, aCol       R12, R13   steps and blocks left       V4 to V11   b, twice
//	R5, R6      b, bStride          R14, R15   position in b and in dst    V12, V13    alpha, 0
//	R7, R19     k, blocks           R16        offset of the last vector   V16 to V31  the sums
//	R20 to R23  jump, count, bias, flags       R17 is scratch
type neonTile struct {
	*neon
	rows, vectors int
	lanes         int // lanes used per vector; 4 unless a row has only one vector
	// overlaps is true if the last vector of a row may overlap the previous vector. Register R16
	// then holds the byte offset of the last vector.
	overlaps bool
}

const neonTileRows = 4

var (
	fmlaVectors = encoding{0x4e20cc00, "fmla v%d.4s, v%d.4s, v%d.4s"}
	fmulVectors = encoding{0x6e20dc00, "fmul v%d.4s, v%d.4s, v%d.4s"}
	faddVectors = encoding{0x4e20d400, "fadd v%d.4s, v%d.4s, v%d.4s"}
	fmaxVectors = encoding{0x4e20f400, "fmax v%d.4s, v%d.4s, v%d.4s"} // propagates NaN

	loadAtOffset  = encoding{0x3ce06800, "ldr q%d, [x%d, x%d]"}
	storeAtOffset = encoding{0x3ca06800, "str q%d, [x%d, x%d]"}
)

// fmlaLane returns the instruction that multiplies a vector by one lane of another vector and
// accumulates the product.
func fmlaLane(lane int) encoding { return withLane(0x4f801000, "fmla", lane) }

// fmulLane returns the instruction that multiplies a vector by one lane of another vector.
func fmulLane(lane int) encoding { return withLane(0x4f809000, "fmul", lane) }

// withLane returns the encoding of an instruction whose last operand is the given lane.
func withLane(word uint32, mnemonic string, lane int) encoding {
	return encoding{word | uint32(lane&1<<21|lane>>1<<11),
		fmt.Sprintf("%s v%%d.4s, v%%d.4s, v%%d.s[%d]", mnemonic, lane)}
}

// products emits the NEON kernels for float32 matrix products, and a Go table that lists them. It
// also emits the kernels for Transpose and Move.
func (a *neon) products() {
	table := "\n// tilesNEON is indexed by number of rows - 1. The masked tile handles 1 to 15 " +
		"columns.\nvar tilesNEON = [][6]tile{\n"
	for rows := 1; rows <= neonTileRows; rows++ {
		table += fmt.Sprintf("{0: %s, 4: %s},\n", a.edgeTile(rows), a.wholeTile(rows))
	}
	a.transposeFloats()
	a.moveFloats()
	a.declarations.WriteString(table + "}\n")
}

// beginTile starts a function and loads its arguments.
func (a *neon) beginTile(name string) {
	a.function(name, strings.TrimPrefix(tileSignature, "func"))
	a.loadPairs(0, "dst", "a", "aCol", "bStride")
	a.loadPairs(19, "blocks")
	a.op("MOVD %s, R21", a.argument("count"))
	a.loadPairs(22, "bias")
	a.op("FMOVS %s, F12", a.argument("alpha"))
	a.op("VDUP V12.S[0], V12.S4")
	a.op("VMOVI $0, V13.B16")
}

// loadPairs emits code that loads kernel arguments two at a time. Each name is the first argument
// of a pair. The arguments go into consecutive registers, starting at register number `first`.
func (a *neon) loadPairs(first int, names ...string) {
	for i, name := range names {
		a.op("LDP %s, (R%d, R%d)", a.argument(name), first+2*i, first+2*i+1)
	}
}

// wholeTile emits a matrix product kernel for the given number of rows, and returns the kernel's
// name. The kernel computes adjacent blocks of 16 columns; its `count` argument is the number of
// blocks.
func (a *neon) wholeTile(rows int) string {
	name := fmt.Sprintf("tile%dx4NEON", rows)
	a.beginTile(name)
	a.label("next")
	neonTile{a, rows, 4, 4, false}.emit()
	for _, r := range []int{0, 5, 22} {
		a.op("ADD $64, R%d", r)
	}
	a.op("SUB $1, R21")
	a.op("CBNZ R21, next")
	a.op("RET")
	return name
}

// edgeTile emits the matrix product kernel for the last 1 to 15 columns of the result, and returns
// the kernel's name. The kernel's `count` argument is the number of columns.
func (a *neon) edgeTile(rows int) string {
	name := fmt.Sprintf("tile%dEdgeNEON", rows)
	a.beginTile(name)
	a.op("LSL $2, R21, R16")
	a.op("SUB $16, R16")
	for _, above := range []int{12, 8, 4, 3, 2, 1} {
		narrower := a.newLabel("narrower")
		a.op("CMP $%d, R21", above)
		a.op("BLE %s", narrower)
		neonTile{a, rows, above/4 + 1, min(above+1, 4), above >= 4}.emit()
		a.op("RET")
		a.label(narrower)
	}
	neonTile{a, rows, 1, 1, false}.emit()
	a.op("RET")
	return name
}

// sum returns the accumulator register of vector j in row i.
func (t neonTile) sum(i, j int) int { return 16 + 4*i + j }

// each calls the given function for every accumulator of the tile. It passes the accumulator's
// register number, its row i and its vector index j.
func (t neonTile) each(do func(sum, i, j int)) {
	for j := range t.vectors {
		for i := range t.rows {
			do(t.sum(i, j), i, j)
		}
	}
}

// emit emits the code that computes one tile of a matrix product. Unrolled loops cover as much of
// the inner dimension k as they can, and a simple loop covers the rest.
func (t neonTile) emit() {
	t.op("MOVD R2, R8")
	t.op("MOVD R5, R14")
	t.op("MOVD R19, R13")
	block, begun, done := t.newLabel("block"), t.newLabel("begun"), t.newLabel("done")
	if t.rows == 4 {
		t.beginTransposed(begun)
	}
	t.each(func(sum, _, _ int) { t.op("VMOVI $0, V%d.B16", sum) })
	t.label(block)
	t.op("MOVD R7, R12")
	if t.rows == 4 {
		t.label(begun)
		t.adjacent(3, 2, func() { t.twoColumns(fmlaLane) })
		t.op("CBZ R12, %s", done)
	}
	for i := 1; i < t.rows; i++ {
		t.op("ADD R3, R%d, R%d", 7+i, 8+i)
	}
	// Loop overhead matters more in a tile with fewer than 16 columns. Unroll the loop over the
	// inner dimension eight times instead of the usual four.
	if t.rows == 4 && t.overlaps {
		t.adjacent(4, 8, func() { t.fourAlongRows(); t.fourAlongRows() })
	}
	t.adjacent(4, 4, t.fourAlongRows)
	t.op("CBZ R12, %s", done)
	t.singleSteps()
	t.label(done)
	t.op("ADD R20, R8")
	t.op("SUB $1, R13")
	t.op("CBNZ R13, %s", block)
	t.epilogue()
}

// adjacent emits an unrolled loop over the inner dimension k of a matrix product. Each iteration
// advances k by `steps`. The loop loads several matrix elements at once, so it is skipped unless
// these elements are adjacent in memory. `stride` identifies the register that holds the distance
// between the elements.
func (t neonTile) adjacent(stride, steps int, body func()) {
	loop, rest, skip := t.newLabel("loop"), t.newLabel("rest"), t.newLabel("skip")
	t.op("CMP $4, R%d", stride)
	t.op("BNE %s", skip)
	t.op("SUBS $%d, R12", steps)
	t.op("BLT %s", rest)
	t.label(loop)
	body()
	t.op("SUBS $%d, R12", steps)
	t.op("BGE %s", loop)
	t.label(rest)
	t.op("ADD $%d, R12", steps)
	t.label(skip)
}

// beginTransposed emits a faster start for a matrix product whose left matrix is transposed.
// Instead of clearing the accumulators, the code initialises them with the first two terms of each
// sum, and then jumps to the given label.
//
// This saves the most time for short sums. For example, each sum of a weight gradient has only one
// term per example in the batch.
func (t neonTile) beginTransposed(begun string) {
	otherwise := t.newLabel("clear")
	t.op("CMP $4, R3")
	t.op("BNE %s", otherwise)
	t.op("SUBS $2, R7, R12")
	t.op("BLT %s", otherwise)
	t.twoColumns(fmulLane)
	t.op("B %s", begun)
	t.label(otherwise)
}

// twoColumns emits code that multiplies two columns of the left matrix by two rows of the right
// matrix, and adds the products to the accumulators. The left matrix must be transposed, so that
// one load reads a column for all four rows of the tile.
//
// The callback `first` returns the instruction to use for the first column. That instruction may
// either add to the accumulators or overwrite them.
func (t neonTile) twoColumns(first func(lane int) encoding) {
	for step := range 2 {
		t.op("VLD1.P (R8)(R4), [V%d.S4]", step)
		t.load(4+4*step, 14, 6)
	}
	t.each(func(sum, i, j int) { t.word(first(i), sum, 4+j, 0) })
	t.each(func(sum, i, j int) { t.word(fmlaLane(i), sum, 8+j, 1) })
}

// fourAlongRows emits code that adds four terms to each sum of the matrix product. It reads four
// elements of each row of the left matrix with one load. It loads the rows of the right matrix one
// step early, because small cores execute instructions in order.
func (t neonTile) fourAlongRows() {
	t.load(4, 14, 6)
	for i := range t.rows {
		t.op("FMOVQ.P 16(R%d), F%d", 8+i, i)
	}
	for step := range 4 {
		if step < 3 {
			t.load(4+4*((step+1)%2), 14, 6)
		}
		t.each(func(sum, i, j int) { t.word(fmlaLane(step), sum, 4+4*(step%2)+j, i) })
	}
}

// singleSteps emits a loop that adds the remaining terms to each sum of the matrix product, one
// term per iteration. It works for any strides. At least one term must remain.
func (t neonTile) singleSteps() {
	loop := t.newLabel("single")
	t.label(loop)
	t.load(4, 14, 6)
	for i := range t.rows {
		t.op("VLD1R.P (R%d)(R4), [V%d.S4]", 8+i, i)
	}
	t.each(func(sum, i, j int) { t.word(fmlaVectors, sum, 4+j, i) })
	t.op("SUB $1, R12")
	t.op("CBNZ R12, %s", loop)
}

// epilogue emits the code that finishes a tile and stores it. Depending on the kernel's flags, the
// code scales the sums, adds the existing contents of dst, adds the bias and applies ReLU.
//
// There is a fast path for adding to dst without a bias or ReLU. SGD updates take this path. Their
// sums have few terms, so the speed of the epilogue matters.
func (t neonTile) epilogue() {
	general, end := t.newLabel("general"), t.newLabel("end")
	t.op("MOVD R0, R15")
	t.op("AND $%d, R23, R17", flagAdd|flagBias|flagReLU)
	t.op("CMP $%d, R17", flagAdd)
	t.op("BNE %s", general)
	for i := range t.rows {
		t.load(4, 15, stay)
		for j := range t.vectors {
			t.word(fmlaVectors, 4+j, t.sum(i, j), 12)
		}
		t.store(4)
	}
	t.op("B %s", end)
	t.label(general)
	t.when(flagScale, func() { t.each(func(sum, _, _ int) { t.word(fmulVectors, sum, sum, 12) }) })
	t.when(flagAdd, func() {
		for i := range t.rows {
			t.load(4, 15, 1)
			for j := range t.vectors {
				t.word(faddVectors, t.sum(i, j), t.sum(i, j), 4+j)
			}
		}
		t.op("MOVD R0, R15")
	})
	t.when(flagBias, func() {
		t.load(4, 22, stay)
		t.each(func(sum, _, j int) { t.word(faddVectors, sum, sum, 4+j) })
	})
	t.when(flagReLU, func() { t.each(func(sum, _, _ int) { t.word(fmaxVectors, sum, sum, 13) }) })
	for i := range t.rows {
		t.store(t.sum(i, 0))
	}
	t.label(end)
}

// when emits conditional code. The code from `body` runs only if the given bit is set in the
// kernel's flags argument.
func (t neonTile) when(flag uint, body func()) {
	skip := t.newLabel("unset")
	t.op("TBZ $%d, R23, %s", bits.TrailingZeros(flag), skip)
	body()
	t.label(skip)
}

// The constant `stay` can be passed to neonTile.load in place of a stride register. The pointer is
// then not advanced after the load.
const stay = -1

// load emits code that reads a row of the tile into consecutive vector registers, starting at
// register v. `base` and `stride` are the numbers of the registers that hold the row's address and
// the distance to the next row.
func (t neonTile) load(v int, base, stride int) {
	if t.lanes < 4 {
		t.op("%s (R%d), F%d", t.scalarMove(), base, v)
		if t.lanes == 3 {
			t.op("ADD $8, R%d, R17", base)
			t.op("VLD1 (R17), V%d.S[2]", v)
		}
		if stride != stay {
			t.op("ADD R%d, R%d", stride, base)
		}
		return
	}
	if t.overlaps {
		t.word(loadAtOffset, v+t.vectors-1, base, 16)
	}
	if stride == stay {
		t.op("VLD1 (R%d), %s", base, t.adjoining(v))
	} else {
		t.op("VLD1.P (R%d)(R%d), %s", base, stride, t.adjoining(v))
	}
}

// store emits code that writes consecutive vector registers, starting at v, to a row of the result
// matrix. The code then advances to the next row.
func (t neonTile) store(v int) {
	if t.lanes < 4 {
		t.op("%s F%d, (R15)", t.scalarMove(), v)
		if t.lanes == 3 {
			t.op("ADD $8, R15, R17")
			t.op("VST1 V%d.S[2], (R17)", v)
		}
		t.op("ADD R1, R15")
		return
	}
	if t.overlaps {
		t.word(storeAtOffset, v+t.vectors-1, 15, 16)
	}
	t.op("VST1.P %s, (R15)(R1)", t.adjoining(v))
}

// scalarMove returns the instruction that loads or stores the first lanes of a vector: one lane if
// the tile has a single column, and two otherwise.
func (t neonTile) scalarMove() string {
	if t.lanes == 1 {
		return "FMOVS"
	}
	return "FMOVD"
}

// adjoining returns an assembler list of the vector registers that hold one row of the tile,
// starting at v. It omits the last vector if that vector overlaps the previous one, so that the
// listed vectors are contiguous in memory.
func (t neonTile) adjoining(v int) string {
	var names []string
	for j := range t.vectors {
		if !t.overlaps || j < t.vectors-1 {
			names = append(names, fmt.Sprintf("V%d.S4", v+j))
		}
	}
	return "[" + strings.Join(names, ", ") + "]"
}
