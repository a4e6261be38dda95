package trees

// bitMatrix is a square matrix of bits. Bit j of word i is in row i and column j.
type bitMatrix [64]uint64

// transpose swaps ever smaller blocks across the diagonal (Warren, Hacker's Delight, §7-3). It does
// three of the six steps at a time, on eight rows that stay in registers.
func (m *bitMatrix) transpose() {
	for i := range 8 {
		a, b, c, d := m[i], m[i+8], m[i+16], m[i+24]
		e, f, g, h := m[i+32], m[i+40], m[i+48], m[i+56]
		a, e = swapBlocks(a, e, 32, 0x00000000ffffffff)
		b, f = swapBlocks(b, f, 32, 0x00000000ffffffff)
		c, g = swapBlocks(c, g, 32, 0x00000000ffffffff)
		d, h = swapBlocks(d, h, 32, 0x00000000ffffffff)
		a, c = swapBlocks(a, c, 16, 0x0000ffff0000ffff)
		b, d = swapBlocks(b, d, 16, 0x0000ffff0000ffff)
		e, g = swapBlocks(e, g, 16, 0x0000ffff0000ffff)
		f, h = swapBlocks(f, h, 16, 0x0000ffff0000ffff)
		a, b = swapBlocks(a, b, 8, 0x00ff00ff00ff00ff)
		c, d = swapBlocks(c, d, 8, 0x00ff00ff00ff00ff)
		e, f = swapBlocks(e, f, 8, 0x00ff00ff00ff00ff)
		g, h = swapBlocks(g, h, 8, 0x00ff00ff00ff00ff)
		m[i], m[i+8], m[i+16], m[i+24] = a, b, c, d
		m[i+32], m[i+40], m[i+48], m[i+56] = e, f, g, h
	}
	for i := range 8 {
		r := (*[8]uint64)(m[8*i:])
		a, b, c, d := r[0], r[1], r[2], r[3]
		e, f, g, h := r[4], r[5], r[6], r[7]
		a, e = swapBlocks(a, e, 4, 0x0f0f0f0f0f0f0f0f)
		b, f = swapBlocks(b, f, 4, 0x0f0f0f0f0f0f0f0f)
		c, g = swapBlocks(c, g, 4, 0x0f0f0f0f0f0f0f0f)
		d, h = swapBlocks(d, h, 4, 0x0f0f0f0f0f0f0f0f)
		a, c = swapBlocks(a, c, 2, 0x3333333333333333)
		b, d = swapBlocks(b, d, 2, 0x3333333333333333)
		e, g = swapBlocks(e, g, 2, 0x3333333333333333)
		f, h = swapBlocks(f, h, 2, 0x3333333333333333)
		a, b = swapBlocks(a, b, 1, 0x5555555555555555)
		c, d = swapBlocks(c, d, 1, 0x5555555555555555)
		e, f = swapBlocks(e, f, 1, 0x5555555555555555)
		g, h = swapBlocks(g, h, 1, 0x5555555555555555)
		r[0], r[1], r[2], r[3] = a, b, c, d
		r[4], r[5], r[6], r[7] = e, f, g, h
	}
}

// swapBlocks exchanges the bits of b that the mask selects with the bits of a that lie `shift`
// places higher.
func swapBlocks(a, b uint64, shift uint, mask uint64) (uint64, uint64) {
	differ := (a>>shift ^ b) & mask
	return a ^ differ<<shift, b ^ differ
}
