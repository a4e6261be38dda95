package main

import (
	"fmt"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// strips emits the sparse product kernels and their table, widest kernel first.
func (g *generator) strips() {
	fmt.Fprintf(&g.tables, "\nvar strips%s = []strip{\n", g.name)
	for _, vectors := range []int{12, 8, 4, 2, 1} {
		name := fmt.Sprint("strip", vectors, "x")
		fmt.Fprintf(&g.tables, "\t{%d, %s},\n", vectors*g.width, name+g.name)
		g.strip(name, vectors)
	}
	fmt.Fprint(&g.tables, "}\n")
}

// strip emits one kernel for sparse matrix multiplication. The format of the kernel's `list`
// argument is described at the type `strip` in package kernel.
func (g *generator) strip(name string, vectors int) {
	g.begin(name, "func(dst, b, list *float32, rows int)",
		fmt.Sprintf("adds to dst the product of sparse rows and a strip of b that is %d vectors wide.",
			vectors))
	dst, b, list, rows := g.word("dst"), g.word("b"), g.word("list"), g.word("rows")
	// next emits code that reads one pair of 32-bit values from the kernel's `list` argument. The
	// pair's first value is an offset, counted in floats. The result is the address at that offset
	// from `base`.
	next := func(base reg.GPVirtual) operand.Mem {
		at := g.GP64()
		g.MOVL(operand.Mem{Base: list}, at.As32())
		g.LEAQ(operand.Mem{Base: base, Index: at, Scale: 4}, at)
		g.ADDQ(operand.I32(8), list)
		return operand.Mem{Base: at}
	}
	// `second` addresses the second value of the list pair that next() has just read.
	second := operand.Mem{Base: list, Disp: -4}
	row, term, done := g.label("row"), g.label("term"), g.label("done")
	g.Label(row)
	to, terms := next(dst), g.GP32()
	g.MOVL(second, terms)
	g.TESTL(terms, terms)
	g.JEQ(operand.LabelRef(done))
	var sums []reg.VecVirtual
	for j := range vectors {
		sums = append(sums, g.load(to.Offset(j*g.bytes())))
	}
	g.Label(term)
	from, factor := next(b), g.vec()
	g.VBROADCASTSS(second, factor)
	for j, sum := range sums {
		g.VFMADD231PS(from.Offset(j*g.bytes()), factor, sum)
	}
	g.DECL(terms)
	g.JNZ(operand.LabelRef(term))
	for j, sum := range sums {
		g.store(sum, to.Offset(j*g.bytes()))
	}
	g.Label(done)
	g.DECQ(rows)
	g.JNZ(operand.LabelRef(row))
	g.end()
}
