package basket

import (
	"math"

	"choir.example/internal/kernel"
)

// tile is the number of rows that kernel.PartialDots multiplies at once, and the number of partial
// sums in each dot product.
const tile = 4

// cachedRows is the number of rows that stay in the cache while a step reads all other rows.
const cachedRows = 8 * tile

// symmetric is a square matrix whose lower triangle holds a symmetric one. Its inverse is computed
// here because gonum's results differ between processors.
type symmetric struct {
	n      int
	values []float64 // by rows; spare rows complete the last tile

	// These are set by multiply.
	x, rows []float64
	partial [tile][tile]float64
}

func newSymmetric(n int) *symmetric {
	return &symmetric{n: n, values: make([]float64, (n+tile)*n)}
}

func (s *symmetric) row(i int) []float64 { return s.values[i*s.n:][:s.n] }

func (s *symmetric) at(i, j int) float64 { return s.values[max(i, j)*s.n+min(i, j)] }

// invert replaces the matrix with its inverse, by the Cholesky decomposition L·Lᵀ. It returns false
// and leaves the matrix undefined if a pivot is below minPivot, which must be positive.
func (s *symmetric) invert(minPivot float64) bool {
	if !s.decompose(minPivot) {
		return false
	}
	s.invertFactor()
	s.multiplyFactors()
	return true
}

// decompose replaces the lower triangle with L.
func (s *symmetric) decompose(minPivot float64) bool {
	for j, first := range s.tilesBelow {
		above := s.row(j)
		s.multiply(above[:j], first, 0)
		for i := max(first, j); i < min(first+tile, s.n); i++ {
			row := s.row(i)
			rest := row[j] - s.dot(i-first, j)
			switch {
			case i > j:
				row[j] = rest / above[j]
			case rest >= minPivot:
				row[j] = math.Sqrt(rest)
			default:
				return false
			}
		}
	}
	return true
}

// invertFactor writes the transposed inverse of L to the upper triangle and the diagonal.
func (s *symmetric) invertFactor() {
	diagonal := make([]float64, s.n)
	for i := range diagonal {
		diagonal[i] = s.at(i, i)
		s.row(i)[i] = 1 / diagonal[i]
	}
	for j, first := range s.tilesBelow {
		// Begin a multiple of `tile` after row j, so that the partial sums suit all rows of the tile.
		first += j % tile
		if first >= s.n {
			continue
		}
		row := s.row(j)
		s.multiply(row[j:first], first, j)
		for i := max(first, j+1); i < min(first+tile, s.n); i++ {
			row[i] = -s.dot(i-first, i-j) / diagonal[i]
		}
	}
}

// tilesBelow yields each row with the first row of its own tile and of every later one. Each row
// gets its tiles in order, and each tile its rows.
func (s *symmetric) tilesBelow(yield func(row, first int) bool) {
	for start := 0; start < s.n; start += cachedRows {
		end := min(start+cachedRows, s.n)
		for row := range end {
			for first := max(start, row/tile*tile); first < end; first += tile {
				if !yield(row, first) {
					return
				}
			}
		}
	}
}

// multiplyFactors writes the product of the upper triangle and its transpose to the lower one.
func (s *symmetric) multiplyFactors() {
	for start := 0; start < s.n; start += cachedRows {
		for i := start; i < s.n; i++ {
			row := s.row(i)
			for first := start; first < min(start+cachedRows, i+1); first += tile {
				s.multiply(row[i:], first, i)
				for j := first; j < min(first+tile, i+1); j++ {
					row[j] = s.dot(j-first, s.n-i)
				}
			}
		}
	}
}

// multiply begins the dot products of x with a tile of rows, from the given row and column on. It
// leaves out the last len(x)%tile terms.
func (s *symmetric) multiply(x []float64, row, column int) {
	s.x = x[:len(x)/tile*tile]
	s.rows = s.values[row*s.n+column:]
	kernel.PartialDots(&s.partial, s.x, s.rows, s.n)
}

// dot completes the product with the tile's r-th row to the given number of terms. They may extend
// beyond the length of x.
func (s *symmetric) dot(r, terms int) float64 {
	sums := &s.partial[r]
	x := s.x[:terms]
	first := sums[0]
	for i := len(s.x); i < len(x); i++ {
		first += float64(x[i] * s.rows[r*s.n+i])
	}
	return first + sums[1] + (sums[2] + sums[3])
}
