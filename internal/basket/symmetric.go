package basket

import "math"

// symmetric is a square matrix whose lower triangle holds a symmetric one. Its inverse is computed
// here because gonum's results differ between processors.
type symmetric [][]float64

func newSymmetric(n int) symmetric {
	s := make(symmetric, n)
	for i := range s {
		s[i] = make([]float64, n)
	}
	return s
}

func (s symmetric) at(i, j int) float64 { return s[max(i, j)][min(i, j)] }

// invert replaces the matrix with its inverse, by the Cholesky decomposition L·Lᵀ. It returns false
// and leaves the matrix undefined if a pivot is below minPivot, which must be positive.
func (s symmetric) invert(minPivot float64) bool {
	for i, row := range s {
		for j := range i {
			row[j] = (row[j] - dot(row[:j], s[j])) / s[j][j]
		}
		pivot := row[i] - dot(row[:i], row)
		if !(pivot >= minPivot) {
			return false
		}
		row[i] = math.Sqrt(pivot)
	}
	// Write the transposed inverse of L to the upper triangle.
	for j, row := range s {
		row[j] = 1 / row[j]
		for i := j + 1; i < len(s); i++ {
			row[i] = -dot(row[j:i], s[i][j:]) / s[i][i]
		}
	}
	for i, row := range s {
		for j := range i + 1 {
			row[j] = dot(row[i:], s[j][i:])
		}
	}
	return true
}

// dot returns the dot product of a and the start of b.
func dot(a, b []float64) float64 {
	var s0, s1, s2, s3 float64
	i := 0
	for ; i+4 <= len(a); i += 4 {
		x, y := a[i:i+4:i+4], b[i:i+4:i+4]
		s0, s1 = s0+float64(x[0]*y[0]), s1+float64(x[1]*y[1])
		s2, s3 = s2+float64(x[2]*y[2]), s3+float64(x[3]*y[3])
	}
	for ; i < len(a); i++ {
		s0 += float64(a[i] * b[i])
	}
	return s0 + s1 + (s2 + s3)
}
