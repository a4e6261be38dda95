package textvalue

// Inputs is the name of the input encoding that passes raw texts to an external trainer. The bytes
// of each text are packed into the row's features.
const Inputs = "texts"

// Features is the number of features that encode one text. The first is the length in bytes. Each
// of the others packs three bytes into a little-endian integer, which a float32 represents exactly.
const Features = 1 + MaxBytes/3

// FeaturesOf converts the raw text packed in `values` to features. It writes them to `into`, which
// must have at least Features elements. FormOf(values) must be Text.
func FeaturesOf(values []float64, into []float32) {
	into[0] = float32(-values[0])
	for i, x := range values[1:Values] {
		word := uint64(x)
		into[1+2*i], into[2+2*i] = float32(word&(1<<24-1)), float32(word>>24)
	}
}
