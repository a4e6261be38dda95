package main

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// transpose emits the kernel for dst = srcᵀ. The kernel transposes square blocks in registers, with
// one vector per row. A block at the edge of src may have too few rows. The kernel then reads the
// last row again in place of the missing rows, and does not store the extra results.
func (g *generator) transpose() {
	g.begin("transpose", "func(dst *float32, dstStride int, src *float32, srcStride, rows, cols int)",
		"computes dst = srcᵀ. Strides are in bytes; rows and cols are the dimensions of src.")
	dst, src, rows := g.word("dst"), g.word("src"), g.word("rows")
	dstStride, srcStride := g.word("dstStride"), g.word("srcStride")
	down := g.label("down")
	g.Label(down)
	cols, from, to := g.word("cols"), g.GP64(), g.GP64()
	g.MOVQ(src, from)
	g.MOVQ(dst, to)
	across, edge, next, done := g.label("across"), g.label("edge"), g.label("next"), g.label("done")
	g.Label(across)
	g.CMPQ(cols, operand.I32(g.width))
	g.JLT(operand.LabelRef(edge))
	g.CMPQ(rows, operand.I32(g.width))
	g.JLT(operand.LabelRef(edge))
	g.transposeBlock(from, srcStride, to, dstStride, nil, nil, "")
	g.JMP(operand.LabelRef(next))
	g.Label(edge)
	g.transposeBlock(from, srcStride, to, dstStride, rows, cols, next)
	g.Label(next)
	g.ADDQ(operand.I32(g.bytes()), from)
	step := g.GP64()
	g.MOVQ(dstStride, step)
	g.IMUL3Q(operand.I32(g.width), step, step)
	g.ADDQ(step, to)
	g.SUBQ(operand.I32(g.width), cols)
	g.JGT(operand.LabelRef(across))
	g.ADDQ(operand.I32(g.bytes()), dst)
	g.MOVQ(srcStride, step)
	g.IMUL3Q(operand.I32(g.width), step, step)
	g.ADDQ(step, src)
	g.SUBQ(operand.I32(g.width), rows)
	g.JGT(operand.LabelRef(down))
	g.Label(done)
	g.end()
}

// transposeBlock emits code that transposes one square block. For a full block, `rows` and `cols`
// are nil. For a partial block at the edge of src, they are registers that hold the numbers of
// remaining rows and columns. The code jumps to the label `leave` once it has written all remaining
// columns.
func (g *generator) transposeBlock(
	from, srcStride, to, dstStride, rows, cols reg.Register, leave string,
) {
	read, write := g.GP64(), g.GP64()
	g.MOVQ(from, read)
	g.MOVQ(to, write)
	if cols != nil {
		g.setMask(cols)
	}
	var v []reg.VecVirtual
	for i := range g.width {
		v = append(v, g.load(operand.Mem{Base: read}))
		if i == g.width-1 {
			break
		}
		if rows == nil {
			g.ADDQ(srcStride, read)
			continue
		}
		further := g.GP64()
		g.XORQ(further, further)
		g.CMPQ(rows, operand.I32(i+1))
		g.CMOVQGT(srcStride, further)
		g.ADDQ(further, read)
	}
	if rows != nil {
		g.setMask(rows)
	}
	for j, x := range g.turned(v) {
		g.store(x, operand.Mem{Base: write})
		if j == g.width-1 {
			break
		}
		if cols != nil {
			g.CMPQ(cols, operand.I32(j+1))
			g.JLE(operand.LabelRef(leave))
		}
		g.ADDQ(dstStride, write)
	}
	g.mask = nil
}

// turned emits code that transposes a square matrix held in vector registers. The code first
// transposes each 4×4 sub-block, by interleaving single elements and then pairs of elements. It
// then moves the sub-blocks to their transposed positions.
func (g *generator) turned(v []reg.VecVirtual) []reg.VecVirtual {
	n := len(v)
	pairs := make([]reg.VecVirtual, n)
	for i := 0; i < n; i += 2 {
		pairs[i], pairs[i+1] = g.vec(), g.vec()
		g.VUNPCKLPS(v[i+1], v[i], pairs[i])
		g.VUNPCKHPS(v[i+1], v[i], pairs[i+1])
	}
	// Transpose each 4×4 sub-block. Rows 4r to 4r+3 contain one sub-block per 128-bit lane.
	// Afterwards, quads[4r+c] holds column c of each of these sub-blocks.
	quads := make([]reg.VecVirtual, n)
	for i := 0; i < n; i += 4 {
		for c := range 4 {
			quads[i+c] = g.vec()
		}
		g.VUNPCKLPD(pairs[i+2], pairs[i], quads[i])
		g.VUNPCKHPD(pairs[i+2], pairs[i], quads[i+1])
		g.VUNPCKLPD(pairs[i+3], pairs[i+1], quads[i+2])
		g.VUNPCKHPD(pairs[i+3], pairs[i+1], quads[i+3])
	}
	// Move the sub-blocks to their transposed positions. Output row 4k+c is built by taking 128-bit
	// lane k from quads[c], from quads[4+c], and so on.
	out := make([]reg.VecVirtual, n)
	for i := range out {
		out[i] = g.vec()
	}
	for c := range 4 {
		if !g.wide() {
			g.VPERM2F128(operand.U8(0x20), quads[4+c], quads[c], out[c])
			g.VPERM2F128(operand.U8(0x31), quads[4+c], quads[c], out[4+c])
			continue
		}
		low, high, low2, high2 := g.vec(), g.vec(), g.vec(), g.vec()
		// Take the 128-bit lanes 0 and 2 from each of the two source vectors.
		g.VSHUFF32X4(operand.U8(0x88), quads[4+c], quads[c], low)
		// Take the 128-bit lanes 1 and 3 from each of the two source vectors.
		g.VSHUFF32X4(operand.U8(0xdd), quads[4+c], quads[c], high)
		// Take the even lanes, and then the odd lanes, from the vectors for rows 8 to 15.
		g.VSHUFF32X4(operand.U8(0x88), quads[12+c], quads[8+c], low2)
		g.VSHUFF32X4(operand.U8(0xdd), quads[12+c], quads[8+c], high2)
		g.VSHUFF32X4(operand.U8(0x88), low2, low, out[c])
		g.VSHUFF32X4(operand.U8(0x88), high2, high, out[4+c])
		g.VSHUFF32X4(operand.U8(0xdd), low2, low, out[8+c])
		g.VSHUFF32X4(operand.U8(0xdd), high2, high, out[12+c])
	}
	return out
}
