package trees

// binBlock holds the bin numbers of a block of rows in column-major order.
type binBlock struct {
	rows int
	bins []uint16
}

func (b binBlock) column(input int) []uint16 { return b.bins[input*b.rows:][:b.rows] }

// fill loads the rows in x into the block. It returns the index of a value that is not a valid bin
// number, or -1 if all values are valid.
func (b *binBlock) fill(e *Ensemble, x []float32) int {
	width := len(e.Inputs)
	b.rows, b.bins = len(x)/width, resize(b.bins, len(x))
	// Transpose a few rows at a time, so that they stay in the CPU cache for all inputs.
	const tileRows = 128
	for from := 0; from < b.rows; from += tileRows {
		for _, input := range e.binnedInputs {
			column := b.column(input)[from:min(from+tileRows, b.rows)]
			top := uint32(e.Inputs[input].Bins)
			for i := range column {
				at := (from+i)*width + input
				bin := int32(x[at])
				column[i] = uint16(bin)
				if uint32(bin) > top || float32(bin) != x[at] {
					return at
				}
			}
		}
	}
	return -1
}

// resize returns a slice of length n with unspecified contents. It reuses the memory of s if its
// capacity is sufficient.
func resize[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}
