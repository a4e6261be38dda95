package imagefile

// Packed is the number of bytes that Pack stores in each float64. A float64 can hold any six-byte
// integer exactly.
const Packed = 6

// Pack packs the pixels into float64 values, six bytes (see [Packed]) per value. Each value is an
// integer whose lowest bits hold its first byte. Rows store images in this form.
func Pack(pixels []byte, into []float64) {
	for i := range into {
		var bits uint64
		for k, p := range pixels[i*Packed : min((i+1)*Packed, len(pixels))] {
			bits |= uint64(p) << (8 * k)
		}
		into[i] = float64(bits)
	}
}

// Unpack reverses Pack, and multiplies each pixel by a factor.
func Unpack[T byte | float32](values []float64, into []T, factor T) {
	for i, x := range values {
		bits, part := uint64(x), into[i*Packed:min((i+1)*Packed, len(into))]
		for k := range part {
			part[k] = T(byte(bits>>(8*k))) * factor
		}
	}
}
