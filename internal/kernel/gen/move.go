package main

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// move emits the assembly for kernel.Move, which copies short vectors or adds them to the
// destination.
func (g *generator) move() {
	g.begin("move", "func(dst *float32, dstRow, dstColumn int, src *float32, srcRow, srcColumn int, rows, cols, n, add int)",
		"implements Move; strides are in bytes.")
	dst, src := g.word("dst"), g.word("src")
	g.byVectors(g.word("n"), []int{8, 2, 1}, func(vectors int) {
		toRow, fromRow := g.copyOf(dst), g.copyOf(src)
		g.times("rows", func() {
			to, from := g.copyOf(toRow), g.copyOf(fromRow)
			g.times("cols", func() {
				g.moveVectors(operand.Mem{Base: to}, operand.Mem{Base: from}, vectors)
				g.ADDQ(g.address("dstColumn"), to)
				g.ADDQ(g.address("srcColumn"), from)
			})
			g.ADDQ(g.address("dstRow"), toRow)
			g.ADDQ(g.address("srcRow"), fromRow)
		})
		g.ADDQ(operand.I32(vectors*g.bytes()), dst)
		g.ADDQ(operand.I32(vectors*g.bytes()), src)
	})
	g.end()
}

// moveVectors emits code that copies the given number of SIMD vectors to the destination. If the
// kernel's `add` argument is non-zero at run time, the vectors are added to the destination
// instead.
func (g *generator) moveVectors(to, from operand.Mem, vectors int) {
	var values []reg.VecVirtual
	for j := range vectors {
		values = append(values, g.load(from.Offset(j*g.bytes())))
	}
	only := g.label("only")
	g.CMPQ(g.address("add"), operand.I32(0))
	g.JEQ(operand.LabelRef(only))
	for j, v := range values {
		g.VADDPS(g.load(to.Offset(j*g.bytes())), v, v)
	}
	g.Label(only)
	for j, v := range values {
		g.store(v, to.Offset(j*g.bytes()))
	}
}
