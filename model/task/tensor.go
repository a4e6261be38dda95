package task

// Tensor is one named output of a prediction. It holds numbers, booleans or strings, with one value
// or Width values per row. Exactly one of the slices is non-nil.
type Tensor struct {
	Name    string
	Width   int // length of the second axis; 0 means one value per row and no second axis
	Numbers []float64
	Flags   []bool
	Texts   []string
}

// Datatype returns the name of the values' type in the Open Inference Protocol.
func (t *Tensor) Datatype() string {
	switch {
	case t.Flags != nil:
		return "BOOL"
	case t.Texts != nil:
		return "BYTES"
	}
	return "FP64"
}

// Len returns the number of values.
func (t *Tensor) Len() int { return len(t.Numbers) + len(t.Flags) + len(t.Texts) }

// Value returns the i-th value as a float64, bool or string.
func (t *Tensor) Value(i int) any {
	switch {
	case t.Flags != nil:
		return t.Flags[i]
	case t.Texts != nil:
		return t.Texts[i]
	}
	return t.Numbers[i]
}
