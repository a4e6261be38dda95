package task

// Tensor is a named part of an answer: numbers, flags or texts, one or Width of them for each row.
// Exactly one of the slices is not nil.
type Tensor struct {
	Name    string
	Width   int // values of a row, in an axis of their own; 0 for one value without such an axis
	Numbers []float64
	Flags   []bool
	Texts   []string
}

// Datatype is the name of the values' type in the Open Inference Protocol.
func (t *Tensor) Datatype() string {
	switch {
	case t.Flags != nil:
		return "BOOL"
	case t.Texts != nil:
		return "BYTES"
	}
	return "FP64"
}

// Len is the number of values.
func (t *Tensor) Len() int { return len(t.Numbers) + len(t.Flags) + len(t.Texts) }

// Value is the i-th value: a number, a boolean or a text.
func (t *Tensor) Value(i int) any {
	switch {
	case t.Flags != nil:
		return t.Flags[i]
	case t.Texts != nil:
		return t.Texts[i]
	}
	return t.Numbers[i]
}
