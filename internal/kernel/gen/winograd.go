package main

import (
	"fmt"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// winogradMatrices holds the same transform matrices as winograd.go in package kernel.
var winogradMatrices = [][][6]float64{
	{{4, 0, -5, 0, 1, 0}, {0, -4, -4, 1, 1, 0}, {0, 4, -4, -1, 1, 0}, {0, -2, -1, 2, 1, 0},
		{0, 2, -1, -2, 1, 0}, {0, 4, 0, -5, 0, 1}},
	{{1, 1, 1, 1, 1, 0}, {0, 1, -1, 2, -2, 0}, {0, 1, 1, 4, 4, 0}, {0, 1, -1, 8, -8, 1}},
	{{1, 1, 1, 1, 1, 0}, {0, 1, -1, 2, -2, 1}},
}

// winograd emits a kernel for each transform matrix. Each kernel is named after the matrix's number
// of rows.
func (g *generator) winograd() {
	for _, matrix := range winogradMatrices {
		g.begin(fmt.Sprint("winograd", len(matrix)),
			"func(dst *float32, dstRow, dstColumn int, src *float32, srcRow, srcColumn, groups, n int)",
			"implements Winograd; strides are in bytes.")
		to := g.rowsAt(g.GP64(), g.word("dstColumn"), len(matrix))
		from := g.rowsAt(g.GP64(), g.word("srcColumn"), 6)
		g.times("groups", func() {
			g.MOVQ(g.address("dst"), to.base)
			g.MOVQ(g.address("src"), from.base)
			n, loop := g.word("n"), g.label("along")
			g.Label(loop)
			g.transform(matrix, to, from)
			g.ADDQ(operand.I32(g.bytes()), to.base)
			g.ADDQ(operand.I32(g.bytes()), from.base)
			g.SUBQ(operand.I32(g.width), n)
			g.JGT(operand.LabelRef(loop))
			g.ADDQ(g.word("dstRow"), g.address("dst"))
			g.ADDQ(g.word("srcRow"), g.address("src"))
		})
		g.end()
	}
}

// transform emits code that multiplies six vectors by a constant matrix. Every row of the matrix
// must contain a 1, because each sum is initialised by copying the vector that has this
// coefficient.
func (g *generator) transform(matrix [][6]float64, to, from rowsAt) {
	var x []reg.VecVirtual
	for j := range 6 {
		x = append(x, g.load(from.row(j)))
	}
	for i, row := range matrix {
		first, sum := 0, g.vec()
		for row[first] != 1 {
			first++
		}
		g.VMOVAPS(x[first], sum)
		for j, factor := range row {
			switch {
			case j == first || factor == 0:
			case factor == 1:
				g.VADDPS(x[j], sum, sum)
			case factor == -1:
				g.VSUBPS(x[j], sum, sum)
			default:
				g.VFMADD231PS(g.data(factor), x[j], sum)
			}
		}
		g.store(sum, to.row(i))
	}
}
