package main

import (
	"github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

// branch emits the kernel that moves the rows of one tree node to its children. It works on byte
// lanes, and looks each bin up in a set of 256 bits with byte shuffles.
func (g *generator) branch() {
	g.begin("branch", "func(places []uint8, bins []uint16, right *[32]uint64, node uint8)",
		"replaces each place that equals node with 2·node, plus 1 if the row's bin is in the set right.")
	set := operand.Mem{Base: g.word("right")}
	lowSet, highSet, node := g.vec(), g.vec(), g.vec()
	if g.wide() {
		g.VBROADCASTI32X4(set, lowSet)
		g.VBROADCASTI32X4(set.Offset(16), highSet)
	} else {
		g.VBROADCASTI128(set, lowSet)
		g.VBROADCASTI128(set.Offset(16), highSet)
	}
	g.VPBROADCASTB(g.address("node"), node)
	powers := g.longs(0x8040201008040201)
	sign, nibble, one := g.words(0x80808080), g.words(0x0f0f0f0f), g.words(0x01010101)
	narrow := g.narrowing()
	g.indexedLoop(g.bytes(), "places", []string{"bins"}, func(at func(string, uint8) operand.Mem) {
		bin, index, low, high := narrow(at("bins", 2)), g.vec(), g.vec(), g.vec()
		// Fetch byte bin/8 of the set. A shuffle gives 0 if its index has the sign bit.
		g.VPSRLW(operand.U8(3), bin, index)
		g.and(nibble, index, index)
		g.and(sign, bin, high)
		g.or(high, index, index)
		g.VPSHUFB(index, lowSet, low)
		g.xor(sign, index, index)
		g.VPSHUFB(index, highSet, high)
		g.or(high, low, low)
		// Test bit bin%8 of that byte. The table of powers repeats after eight bytes.
		g.and(nibble, bin, bin)
		g.VPSHUFB(bin, powers, bin)
		g.and(bin, low, low)
		step := low
		g.VPMINUB(one, low, step)
		g.VPADDB(node, step, step)
		place := g.load(at("places", 1))
		if g.wide() {
			here := g.K()
			g.VPCMPEQB(node, place, here)
			g.VPADDB(step, place, here, place)
		} else {
			here := g.vec()
			g.VPCMPEQB(node, place, here)
			g.and(here, step, step)
			g.VPADDB(step, place, place)
		}
		g.store(place, at("places", 1))
	})
	g.end()
}

// narrowing returns a function that loads two vectors of 16-bit values below 256 as one vector of
// bytes. Packing alternates between the two vectors, so a permutation restores the order.
func (g *generator) narrowing() func(from operand.Mem) reg.VecVirtual {
	order := g.vec()
	if g.wide() {
		g.VPMOVZXBQ(g.constant("evenThenOdd", operand.U64(0x0705030106040200)), order)
	}
	return func(from operand.Mem) reg.VecVirtual {
		v := g.load(from)
		g.VPACKUSWB(from.Offset(g.bytes()), v, v)
		if g.wide() {
			g.VPERMQ(v, order, v)
		} else {
			g.VPERMQ(operand.U8(0b11_01_10_00), v, v)
		}
		return v
	}
}
