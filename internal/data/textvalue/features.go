package textvalue

// Inputs names the view of a schema in which a kept text is among the features, for a trainer.
const Inputs = "texts"

// Features is the number of features that carry a text: its length in bytes, and then three bytes
// in each, as a whole number with the first byte lowest. A float32 holds such a number exactly.
const Features = 1 + MaxBytes/3

// FeaturesOf writes the text in values of that form to so many features.
func FeaturesOf(values []float64, into []float32) {
	into[0] = float32(-values[0])
	for i, x := range values[1:Values] {
		word := uint64(x)
		into[1+2*i], into[2+2*i] = float32(word&(1<<24-1)), float32(word>>24)
	}
}
