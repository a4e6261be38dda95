package main

import (
	"fmt"

	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// tilesVNNI emits the AVX-512 kernels of ProductInt8. They multiply int8 input rows by panels of
// packed weights. A panel covers 16 outputs, which fill one vector. Each loop iteration handles
// four inputs.
func (g *generator) tilesVNNI() {
	fmt.Fprint(&g.tables, "\n// tilesInt8AVX512 is indexed by number of rows - 1, and by width (one "+
		"masked vector, one vector,\n// four vectors).\nvar tilesInt8AVX512 = [][]tileInt8{\n")
	for rows := 1; rows <= 4; rows++ {
		for i, t := range []tile{{vectors: 1, masked: true}, {vectors: 1}, {vectors: 4}} {
			t.rows = rows
			fmt.Fprintf(&g.tables, "%s%sInt8%s", []string{"\t{", ", ", ", "}[i], t.name(), g.name)
			g.tileVNNI(t)
		}
		fmt.Fprint(&g.tables, "},\n")
	}
	fmt.Fprint(&g.tables, "}\n")
}

const tileInt8Signature = "func(dst *int32, dstStride int, a *int8, aRow int, packed *int32, " +
	"panelStride int, k, count int)"

// tileVNNI emits the AVX-512 kernel that computes one block (tile) of an int8 matrix product. The
// kernel takes its strides in bytes. It reads inputs four at a time, and its argument `k` is the
// number of such reads. If the tile is narrower than a vector, the argument `count` gives the
// tile's number of columns.
func (g *generator) tileVNNI(t tile) {
	g.begin(t.name()+"Int8", tileInt8Signature,
		fmt.Sprintf("computes %d rows of %d vectors.", t.rows, t.vectors))
	if t.masked {
		g.setMask(g.word("count"))
	}
	a := g.rowsAt(g.word("a"), g.word("aRow"), t.rows)
	panels := g.rowsAt(g.word("packed"), g.word("panelStride"), t.vectors)
	acc := make([][]reg.VecVirtual, t.rows)
	for i := range acc {
		for j := range t.vectors {
			// VPDPBUSD needs unsigned inputs, so the loop below adds 128 to each input. Initialise
			// the sums with the correction terms that cancel this offset.
			acc[i] = append(acc[i], g.load(panels.row(j)))
		}
	}
	flip := g.words(0x80808080)
	g.times("k", func() {
		g.ADDQ(operand.Imm(panelRow), panels.base)
		var w []reg.VecVirtual
		for j := range t.vectors {
			w = append(w, g.load(panels.row(j)))
		}
		for i := range t.rows {
			x := g.vec()
			g.VPBROADCASTD(a.row(i), x)
			g.VPXORD(flip, x, x)
			for j, y := range w {
				g.raw("VPDPBUSD", y, x, acc[i][j])
			}
		}
		g.ADDQ(operand.Imm(4), a.base)
	})
	dst := g.rowsAt(g.word("dst"), g.word("dstStride"), t.rows)
	for i := range acc {
		for j, v := range acc[i] {
			g.store(v, dst.row(i).Offset(j*g.bytes()))
		}
	}
	g.mask = nil
	g.end()
}
