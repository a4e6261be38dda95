package kernel

// PartialDots multiplies x by four rows that begin `stride` elements apart. It sets sums[r][k] to
// the sum of x[i]·rows[r·stride+i] over i = k, k+4, k+8 and so on, in that order. It rounds each
// product and each sum, so all implementations give bit-identical results. The length of x must be
// a multiple of 4, and at most 2^16.
func PartialDots(sums *[4][4]float64, x, rows []float64, stride int) {
	if len(x)%4 != 0 || len(x) > block || stride < 0 {
		panic("kernel: invalid length or stride for PartialDots")
	}
	if len(x) == 0 {
		*sums = [4][4]float64{}
		return
	}
	active.partialDots(sums, x, rows[:3*stride+len(x)], stride)
}

func partialDotsGo(sums *[4][4]float64, x, rows []float64, stride int) {
	for r := range sums {
		row := rows[r*stride:][:len(x)]
		var s0, s1, s2, s3 float64
		for i := 0; i < len(x); i += 4 {
			a, b := x[i:i+4:i+4], row[i:i+4:i+4]
			s0 += float64(a[0] * b[0])
			s1 += float64(a[1] * b[1])
			s2 += float64(a[2] * b[2])
			s3 += float64(a[3] * b[3])
		}
		sums[r] = [4]float64{s0, s1, s2, s3}
	}
}
