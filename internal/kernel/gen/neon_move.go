package main

// transposeFloats emits a kernel that transposes a matrix of at least 4 rows and 4 columns in 4×4
// blocks. The last block of a row or column may overlap the previous one. Strides are in bytes.
func (a *neon) transposeFloats() {
	a.function("transposeNEON",
		"(dst *float32, dstStride int, src *float32, srcStride, rows, cols int)")
	a.loadPairs(0, "dst", "src", "rows")
	// R4 and R5 hold the numbers of rows and columns. Subtract 4 from each to get the row and
	// column at which the last 4×4 block starts.
	a.op("SUB $4, R4")
	a.op("SUB $4, R5")
	a.squares("R6", "R4", func() {
		a.op("MADD R6, R2, R3, R8")
		a.op("ADD R6<<2, R0, R9")
		a.squares("R7", "R5", func() {
			a.op("ADD R7<<2, R8, R10")
			a.op("MADD R7, R9, R1, R11")
			a.transposeSquare()
		})
	})
	a.op("RET")
}

// squares emits a loop over 4×4 blocks along one dimension of a matrix. `index` names the register
// that holds the start of the current block. `last` names the register that holds the start of the
// final block. The loop runs `body` for the blocks at 0, 4, 8 and so on, and then for the final
// block.
func (a *neon) squares(index, last string, body func()) {
	loop := a.newLabel("square")
	a.op("MOVD ZR, %s", index)
	a.label(loop)
	a.op("CMP %s, %s", last, index)
	a.op("CSEL LT, %s, %s, %[1]s", index, last)
	body()
	a.op("CMP %s, %s", last, index)
	a.op("ADD $4, %s", index)
	a.op("BLT %s", loop)
}

// transposeSquare transposes a 4×4 block of floats from the address in R10 to the address in R11.
func (a *neon) transposeSquare() {
	for i := range 4 {
		a.op("VLD1.P (R10)(R3), [V%d.S4]", i)
	}
	for i := range 4 {
		a.op("VTRN%d V%d.S4, V%d.S4, V%d.S4", 1+i%2, i&2+1, i&2, 4+i)
	}
	for i := range 4 {
		a.op("VTRN%d V%d.D2, V%d.D2, V%d.D2", 1+i/2, 6+i%2, 4+i%2, i)
	}
	for i := range 4 {
		a.op("VST1.P [V%d.S4], (R11)(R1)", i)
	}
}

// moveFloats emits the NEON kernel for Move, which copies or adds a grid of short vectors. The grid
// must not be empty. Strides are in bytes.
func (a *neon) moveFloats() {
	a.function("moveNEON", "(dst *float32, dstRow, dstColumn int, src *float32, "+
		"srcRow, srcColumn, rows, cols, n, add int)")
	a.loadPairs(0, "dst", "dstColumn", "srcRow", "rows", "n")
	a.op("CBNZ R9, add")
	a.moveGrid(false)
	a.label("add")
	a.moveGrid(true)
}

// moveGrid emits the loops that copy or add all vectors of the grid, followed by a return.
func (a *neon) moveGrid(add bool) {
	row, column := a.newLabel("row"), a.newLabel("column")
	a.label(row)
	a.op("MOVD R0, R10")
	a.op("MOVD R3, R11")
	a.op("MOVD R7, R12")
	a.label(column)
	a.op("MOVD R10, R13")
	a.op("MOVD R11, R14")
	a.moveVector(add)
	a.op("ADD R2, R10")
	a.op("ADD R5, R11")
	a.op("SUB $1, R12")
	a.op("CBNZ R12, %s", column)
	a.op("ADD R1, R0")
	a.op("ADD R4, R3")
	a.op("SUB $1, R6")
	a.op("CBNZ R6, %s", row)
	a.op("RET")
}

// moveVector emits code that copies or adds floats from the address in R14 to the address in R13.
// R8 holds the number of floats. The code moves eight at a time, and then four, two and one as
// needed.
func (a *neon) moveVector(add bool) {
	loop, rest := a.newLabel("eight"), a.newLabel("rest")
	a.op("LSR $3, R8, R15")
	a.op("CBZ R15, %s", rest)
	a.label(loop)
	a.op("FLDPQ.P 32(R14), (F0, F1)")
	if add {
		a.op("FLDPQ (R13), (F2, F3)")
		a.word(faddVectors, 0, 0, 2)
		a.word(faddVectors, 1, 1, 3)
	}
	a.op("FSTPQ.P (F0, F1), 32(R13)")
	a.op("SUB $1, R15")
	a.op("CBNZ R15, %s", loop)
	a.label(rest)
	for bit := 2; bit >= 0; bit-- {
		move, skip := [...]string{"FMOVS", "FMOVD", "FMOVQ"}[bit], a.newLabel("skip")
		a.op("TBZ $%d, R8, %s", bit, skip)
		a.op("%s.P %d(R14), F0", move, 4<<bit)
		if add {
			a.op("%s (R13), F2", move)
			a.word(faddVectors, 0, 0, 2)
		}
		a.op("%s.P F0, %d(R13)", move, 4<<bit)
		a.label(skip)
	}
}
