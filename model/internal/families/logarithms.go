package families

import "math"

// logInPlace replaces each probability with its natural logarithm. Values below minProbability are
// treated as minProbability. NaN and +Inf are left unchanged.
//
// For speed, the function uses neither math.Log nor Go's built-in `max`. In WebAssembly, those
// calls would take a quarter of a recommender's prediction time.
func logInPlace(row []float32) {
	const low = 0x3f3504f3 // the bits of √½
	for k, v := range row {
		if v < minProbability {
			v = minProbability
		} else if !(v <= math.MaxFloat32) {
			continue
		}
		// Write v = m·2^e with m in [√½, √2). Then log m = 2·atanh(s) for s = (m-1)/(m+1). The
		// series for atanh is truncated at an error of about 1e-12.
		bits := int32(math.Float32bits(v))
		e := (bits - low) >> 23
		m := float64(math.Float32frombits(uint32(bits - e<<23)))
		s := (m - 1) / (m + 1)
		q := s * s
		series := 2 + q*(2./3+q*(2./5+q*(2./7+q*(2./9+q*(2./11+q*(2./13))))))
		row[k] = float32(float64(e)*math.Ln2 + s*series)
	}
}
